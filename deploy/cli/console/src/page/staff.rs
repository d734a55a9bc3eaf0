//! The console's page for an organisation's staff: the routes that sign in and out, and the cookies.
//!
//! A call is answered only with the cookie of a session, and only if it comes from the page itself. Scripts cannot read a cookie,
//! other sites cannot make the browser send that of a session, and over HTTPS no other host can set one.

use std::{io, net::SocketAddr, sync::Arc};

use bytes::Bytes;
use futures_util::{FutureExt as _, future::BoxFuture};
use http::{
    HeaderMap, HeaderValue, Method, Request, StatusCode,
    header::{CACHE_CONTROL, COOKIE, LOCATION, SET_COOKIE, STRICT_TRANSPORT_SECURITY},
};
use quorate_gateway_http::{
    answer::Answer,
    gzip,
    http1::{self, Handler, Incoming},
    web,
};
use quorate_link::{
    Env, Staff,
    proxies::{Listener, Proxies, TrustedProxies},
};
use tokio::net::TcpListener;

use super::{CALLS, answer_call, answer_file, is_from_page};
use crate::limits;
pub use quorate_gateway_http::http1::{Halves, Handshake};

/// Sends the browser to the provider.
const SIGN_IN: &str = "/sign-in";

/// Where the provider sends the browser back.
pub const SIGNED_IN: &str = "/signed-in";

const SIGN_OUT: &str = "/sign-out";

/// The page adds this header after a key or a click. Without it, a call does not keep a session alive.
const ACTIVE: &str = "quorate-active";

/// Ties the provider's answer to the browser that has asked. That answer arrives from another site, so it cannot be strict.
const ATTEMPT: Cookie = Cookie {
    name: "quorate-attempt",
    same_site: "Lax",
};

const BETWEEN_ATTEMPTS: &str = "~";

const SESSION: Cookie = Cookie {
    name: "quorate-session",
    same_site: "Strict",
};

/// Answers a call that the page makes for a person: JSON for JSON.
pub type Calls = Arc<dyn Fn(Staff, Bytes) -> BoxFuture<'static, String> + Send + Sync>;

/// Signs people in, and knows who is. Attempts and secrets are texts that a cookie can hold.
pub trait SignIn: Send + Sync {
    /// Begins an attempt.
    fn begin(&self) -> BoxFuture<'_, Result<Begun, Refusal>>;

    /// Ends an attempt with the query that the provider has answered. Returns the secret of a new session.
    fn finish<'a>(
        &'a self,
        attempt: &'a str,
        query: &'a str,
    ) -> BoxFuture<'a, Result<String, Refusal>>;

    /// The person of a session that has not ended. If they are active, their idle time starts again.
    fn person(&self, secret: &str, is_active: bool) -> Option<Staff>;

    /// Ends a session, if there is one.
    fn sign_out(&self, secret: &str);
}

/// An attempt to sign in.
pub struct Begun {
    /// What the browser keeps until it returns.
    pub attempt: String,
    /// The provider's page.
    pub address: String,
}

/// Why a person is not signed in. The page has a text for each, and the details are in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "camelCase")]
pub enum Refusal {
    /// The provider does not answer.
    Unreachable,
    /// The attempt is too old, or of another browser.
    Stale,
    /// The provider has not confirmed the person, or its answer is not valid.
    Failed,
    /// None of the person's groups has a role.
    NoRole,
    /// The provider has used its own session, and has not asked for credentials.
    Remembered,
    /// There are too many sessions.
    Full,
}

/// How browsers reach the console.
pub struct Front {
    /// The scheme, host and port that they open, as they write them in `Origin`.
    pub origin: String,
    /// Where it listens.
    pub listen: SocketAddr,
    /// The proxies in front of it.
    pub proxies: TrustedProxies,
    /// `None`: plain HTTP.
    pub handshake: Option<Handshake>,
}

/// A page that is open to everybody who can sign in.
pub struct StaffConsole {
    listener: TcpListener,
    front: Front,
}

impl StaffConsole {
    /// Begins to listen.
    ///
    /// # Errors
    /// The address is in use, or not of this machine.
    pub async fn open(front: Front) -> io::Result<Self> {
        let listener = TcpListener::bind(front.listen).await?;
        Ok(Self { listener, front })
    }

    /// Serves until `shutdown`.
    pub async fn serve(
        self,
        sign_in: Arc<dyn SignIn>,
        calls: Calls,
        env: Env,
        shutdown: impl Future<Output = ()>,
    ) {
        let Self { listener, front } = self;
        let routes = Arc::new(Routes {
            is_secure: front.origin.starts_with("https:"),
            origin: front.origin,
            sign_in,
            calls,
        });
        let handler: Handler<_> = Arc::new(move |_, request: Request<Incoming>| {
            let routes = routes.clone();
            async move { web::respond(routes.answer(request).await) }.boxed()
        });
        let proxies = Proxies::new(front.proxies, "proxies");
        let listener = Listener::new(listener, proxies, env.clone());
        let most = limits::STAFF_CONNECTIONS_MAX;
        let options = http1::Options::new(most, front.handshake);
        http1::serve(handler, listener, options, env, shutdown).await;
    }
}

struct Routes {
    origin: String,
    /// False only in a trial on loopback.
    is_secure: bool,
    sign_in: Arc<dyn SignIn>,
    calls: Calls,
}

impl Routes {
    async fn answer(&self, request: Request<Incoming>) -> Answer {
        let (head, body) = request.into_parts();
        let headers = &head.headers;
        let answer = match (&head.method, head.uri.path()) {
            (&Method::POST, CALLS) => self.call(headers, body).await,
            (&Method::POST, SIGN_OUT) => self.sign_out(headers),
            (&Method::GET, SIGN_IN) => self.begin(headers).await,
            (&Method::GET, SIGNED_IN) => self.finish(headers, head.uri.query()).await,
            (&Method::GET, path) => answer_file(path),
            _ => Answer::empty(StatusCode::METHOD_NOT_ALLOWED),
        };
        let answer = web::guarded(gzip::compress(answer, headers), "'none'")
            .with(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if !self.is_secure {
            return answer;
        }
        let for_a_year = HeaderValue::from_static("max-age=31536000");
        answer.with(STRICT_TRANSPORT_SECURITY, for_a_year)
    }

    async fn call(&self, headers: &HeaderMap, body: Incoming) -> Answer {
        let is_own = is_from_page(headers, &self.origin);
        let is_active = is_own && headers.contains_key(ACTIVE);
        let secret = SESSION.read(headers, self.is_secure);
        match secret.and_then(|secret| self.sign_in.person(secret, is_active)) {
            None => Answer::empty(StatusCode::UNAUTHORIZED),
            Some(_) if !is_own => Answer::empty(StatusCode::FORBIDDEN),
            Some(person) => answer_call(body, |body| (self.calls)(person, body)).await,
        }
    }

    async fn begin(&self, headers: &HeaderMap) -> Answer {
        let begun = match self.sign_in.begin().await {
            Ok(begun) => begun,
            Err(refusal) => return refused(refusal),
        };
        let mut attempts = self.attempts(headers);
        attempts.insert(0, &begun.attempt);
        ATTEMPT.set(
            redirect(&begun.address),
            &attempts.join(BETWEEN_ATTEMPTS),
            self.is_secure,
        )
    }

    /// Ends the attempt that the provider has answered, and keeps those of other tabs.
    async fn finish(&self, headers: &HeaderMap, query: Option<&str>) -> Answer {
        let mut attempts = self.attempts(headers);
        for index in 0..attempts.len() {
            let answer = match self
                .sign_in
                .finish(attempts[index], query.unwrap_or(""))
                .await
            {
                Ok(secret) => SESSION.set(redirect("/"), &secret, self.is_secure),
                Err(Refusal::Stale) => continue,
                Err(refusal) => refused(refusal),
            };
            attempts.remove(index);
            return ATTEMPT.set(answer, &attempts.join(BETWEEN_ATTEMPTS), self.is_secure);
        }
        refused(Refusal::Stale)
    }

    /// The browser's open attempts, newest first.
    fn attempts<'h>(&self, headers: &'h HeaderMap) -> Vec<&'h str> {
        let all = ATTEMPT.read(headers, self.is_secure).unwrap_or("");
        all.split_terminator(BETWEEN_ATTEMPTS)
            // They are sent back in a header, which must be ASCII. Any other attempt is damaged.
            .filter(|attempt| attempt.is_ascii())
            .take(limits::SIGN_IN_ATTEMPTS_MAX)
            .collect()
    }

    fn sign_out(&self, headers: &HeaderMap) -> Answer {
        if !is_from_page(headers, &self.origin) {
            return Answer::empty(StatusCode::FORBIDDEN);
        }
        if let Some(secret) = SESSION.read(headers, self.is_secure) {
            self.sign_in.sign_out(secret);
        }
        SESSION.set(Answer::empty(StatusCode::NO_CONTENT), "", self.is_secure)
    }
}

fn redirect(address: &str) -> Answer {
    let address = HeaderValue::from_str(address).expect("an address is ASCII");
    Answer::empty(StatusCode::SEE_OTHER).with(LOCATION, address)
}

fn refused(refusal: Refusal) -> Answer {
    redirect(&format!("/?refused={refusal}"))
}

/// A cookie that ends with the browser.
struct Cookie {
    name: &'static str,
    same_site: &'static str,
}

impl Cookie {
    /// Browsers take a cookie with this prefix only from the host itself, and only over HTTPS.
    fn full_name(&self, is_secure: bool) -> String {
        format!("{}{}", if is_secure { "__Host-" } else { "" }, self.name)
    }

    fn read<'h>(&self, headers: &'h HeaderMap, is_secure: bool) -> Option<&'h str> {
        let start = format!("{}=", self.full_name(is_secure));
        // Another application of the domain may have set a cookie that is not text.
        let lines = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes);
        let mut pairs = lines.flat_map(|line| line.split(|byte| *byte == b';'));
        let value = pairs.find_map(|pair| pair.trim_ascii().strip_prefix(start.as_bytes()))?;
        str::from_utf8(value).ok()
    }

    /// An empty value removes it.
    fn set(&self, mut answer: Answer, value: &str, is_secure: bool) -> Answer {
        let (name, same_site) = (self.full_name(is_secure), self.same_site);
        let secure = if is_secure { "; Secure" } else { "" };
        let end = if value.is_empty() { "; Max-Age=0" } else { "" };
        let line = format!("{name}={value}; Path=/; HttpOnly; SameSite={same_site}{secure}{end}");
        let line = HeaderValue::try_from(line).expect("attempts and secrets are ASCII");
        answer.headers.append(SET_COOKIE, line);
        answer
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// Begins the attempt "new", and fails every attempt that it is asked to finish.
    struct Failing;

    impl SignIn for Failing {
        fn begin(&self) -> BoxFuture<'_, Result<Begun, Refusal>> {
            let (attempt, address) = ("new".to_owned(), "/authorize".to_owned());
            async { Ok(Begun { attempt, address }) }.boxed()
        }

        fn finish<'a>(&'a self, _: &'a str, _: &'a str) -> BoxFuture<'a, Result<String, Refusal>> {
            async { Err(Refusal::Failed) }.boxed()
        }

        fn person(&self, _: &str, _: bool) -> Option<Staff> {
            None
        }

        fn sign_out(&self, _: &str) {}
    }

    #[tokio::test]
    async fn a_damaged_attempt_is_dropped_and_the_others_are_kept() {
        let routes = Routes {
            origin: "http://localhost".to_owned(),
            is_secure: false,
            sign_in: Arc::new(Failing),
            calls: Arc::new(|_, _| async { String::new() }.boxed()),
        };
        let line = "quorate-attempt=one~damagéd~two".as_bytes();
        let headers = HeaderMap::from_iter([(COOKIE, HeaderValue::from_bytes(line).unwrap())]);
        for (answer, kept) in [
            (routes.begin(&headers).await, "new~one~two"),
            (routes.finish(&headers, None).await, "two"),
        ] {
            let cookie = answer.headers[SET_COOKIE].to_str().unwrap();
            let expected = format!("quorate-attempt={kept};");
            assert!(cookie.starts_with(&expected), "{cookie}");
        }
    }

    #[test]
    fn a_cookie_is_found_among_others_and_only_by_its_full_name() {
        let line = b"other=\xb0\xa1; quorate-session=planted; __Host-quorate-session=own";
        let headers = HeaderMap::from_iter([(COOKIE, HeaderValue::from_bytes(line).unwrap())]);
        assert_eq!(SESSION.read(&headers, true), Some("own"));
        assert_eq!(ATTEMPT.read(&headers, true), None);
    }
}
