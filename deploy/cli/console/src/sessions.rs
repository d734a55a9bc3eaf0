//! Who is signed in. Pure: times are monotonic, and passed in.

use std::{collections::BTreeMap, time::Duration};

use quorate_link::Staff;
use sha2::{Digest as _, Sha256};

use crate::limits::{SESSIONS_MAX, SESSIONS_PER_PERSON_MAX};

/// When a session ends.
#[derive(Clone, Copy, Debug)]
pub struct Lifetimes {
    /// This long after the person's last key or click.
    pub idle: Duration,
    /// This long after they signed in.
    pub absolute: Duration,
}

pub(crate) struct Sessions {
    lifetimes: Lifetimes,
    /// By the hash of the secret, so that the time of a lookup says nothing about it.
    open: BTreeMap<[u8; 32], Session>,
}

struct Session {
    /// The provider's `sub`.
    subject: String,
    person: Staff,
    opened_at: Duration,
    active_at: Duration,
}

impl Session {
    fn lasts(&self, lifetimes: Lifetimes, now: Duration) -> bool {
        now < self.opened_at + lifetimes.absolute && now < self.active_at + lifetimes.idle
    }
}

impl Sessions {
    pub(crate) const fn new(lifetimes: Lifetimes) -> Self {
        let open = BTreeMap::new();
        Self { lifetimes, open }
    }

    /// False: there are too many. Nobody else's session is ended to make room.
    pub(crate) fn open(
        &mut self,
        secret: &str,
        subject: &str,
        person: Staff,
        now: Duration,
    ) -> bool {
        self.open.retain(|_, it| it.lasts(self.lifetimes, now));
        let own = self.open.iter().filter(|(_, it)| it.subject == subject);
        let own: Vec<_> = own.map(|(key, it)| (it.opened_at, *key)).collect();
        if own.len() >= SESSIONS_PER_PERSON_MAX
            && let Some((_, oldest)) = own.iter().min()
        {
            self.open.remove(oldest);
        }
        if self.open.len() >= SESSIONS_MAX {
            return false;
        }
        let session = Session {
            subject: subject.to_owned(),
            person,
            opened_at: now,
            active_at: now,
        };
        self.open.insert(key(secret), session);
        true
    }

    pub(crate) fn person(&mut self, secret: &str, is_active: bool, now: Duration) -> Option<Staff> {
        let session = self.open.get_mut(&key(secret))?;
        if !session.lasts(self.lifetimes, now) {
            self.end(secret);
            return None;
        }
        if is_active {
            session.active_at = now;
        }
        Some(session.person.clone())
    }

    /// Gives all sessions of a subject the name and roles that the provider states now. `None` ends them.
    pub(crate) fn update(&mut self, subject: &str, person: Option<&Staff>) {
        let Some(person) = person else {
            return self.open.retain(|_, it| it.subject != subject);
        };
        let own = self.open.values_mut().filter(|it| it.subject == subject);
        own.for_each(|it| it.person = person.clone());
    }

    /// Returns whose it was.
    pub(crate) fn end(&mut self, secret: &str) -> Option<Staff> {
        self.open.remove(&key(secret)).map(|it| it.person)
    }
}

fn key(secret: &str) -> [u8; 32] {
    Sha256::digest(secret).into()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_link::OperatorRole;

    use super::*;

    fn at(seconds: usize) -> Duration {
        Duration::from_secs(seconds as u64)
    }

    fn sessions() -> Sessions {
        let (idle, absolute) = (at(10), at(25));
        Sessions::new(Lifetimes { idle, absolute })
    }

    fn person(name: &str) -> Staff {
        Staff::new(name, [OperatorRole::Support].into()).unwrap()
    }

    #[test]
    fn only_activity_keeps_a_session_and_not_beyond_its_limit() {
        let mut sessions = sessions();
        for secret in ["watching", "working", "leaving"] {
            assert!(sessions.open(secret, secret, person(secret), at(0)));
        }
        assert_eq!(sessions.end("leaving"), Some(person("leaving")));
        for (secret, is_active, seconds, lasts) in [
            ("guessed", true, 1, false),
            ("leaving", true, 1, false),
            ("watching", false, 9, true),
            ("watching", true, 10, false),
            ("working", true, 9, true),
            ("working", true, 18, true),
            ("working", true, 24, true),
            ("working", true, 25, false),
        ] {
            let found = sessions.person(secret, is_active, at(seconds));
            assert_eq!(
                found,
                lasts.then(|| person(secret)),
                "{secret} at {seconds}"
            );
        }
    }

    #[test]
    fn a_person_displaces_only_their_own_sessions() {
        let mut sessions = sessions();
        for number in 0..SESSIONS_PER_PERSON_MAX {
            assert!(sessions.open(&format!("own-{number}"), "desk", person("desk"), at(number)));
        }
        for name in (SESSIONS_PER_PERSON_MAX..SESSIONS_MAX).map(|it| it.to_string()) {
            assert!(sessions.open(&name, &name, person(&name), at(5)));
        }
        assert!(!sessions.open("late", "late", person("late"), at(6)));
        assert!(sessions.open("again", "desk", person("desk"), at(6)));
        assert_eq!(sessions.open.len(), SESSIONS_MAX);
        assert!(sessions.person("own-0", false, at(6)).is_none());
        assert!(sessions.person("own-1", false, at(6)).is_some());
        // Sessions that have ended make room, also if nobody asks for them again.
        assert!(sessions.open("late", "late", person("late"), at(15)));
        assert_eq!(sessions.open.len(), 2);
    }
}
