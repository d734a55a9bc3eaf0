//! Reads a line from the terminal without showing it.

use std::io::{self, Write as _};

use crossterm::{
    event::{self, Event, KeyCode, KeyEventKind, KeyModifiers},
    terminal,
};
use zeroize::Zeroizing;

/// Longest line, characters. The buffer has this size from the start, so that typing leaves no copies in memory.
const LINE_MAX: usize = 256;

/// Prints the question to stderr and reads the answer. `None`: it was cancelled.
pub fn ask(question: &str) -> io::Result<Option<Zeroizing<String>>> {
    write!(io::stderr(), "{question}: ")?;
    terminal::enable_raw_mode()?;
    let line = read_line(event::read);
    terminal::disable_raw_mode()?;
    writeln!(io::stderr())?;
    line
}

fn read_line(mut next: impl FnMut() -> io::Result<Event>) -> io::Result<Option<Zeroizing<String>>> {
    let mut line = Zeroizing::new(String::with_capacity(4 * LINE_MAX));
    loop {
        let Event::Key(key) = next()? else {
            continue;
        };
        if key.kind != KeyEventKind::Press {
            continue;
        }
        let is_control = key.modifiers == KeyModifiers::CONTROL;
        match key.code {
            KeyCode::Enter => return Ok(Some(line)),
            // A line feed. It ends a scanned line, unless it follows the carriage return that has ended the one before.
            KeyCode::Char('j') if is_control && !line.is_empty() => return Ok(Some(line)),
            KeyCode::Char('u') if is_control => line.clear(),
            KeyCode::Char('h') if is_control => {
                line.pop();
            }
            KeyCode::Esc => return Ok(None),
            KeyCode::Char('c' | 'd') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return Ok(None);
            }
            KeyCode::Backspace => {
                line.pop();
            }
            KeyCode::Char(letter) if !is_control && line.chars().count() < LINE_MAX => {
                line.push(letter)
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(keys: &[(KeyCode, KeyModifiers)]) -> Option<String> {
        let mut keys = keys.iter();
        let line = read_line(|| {
            let (code, modifiers) = keys.next().ok_or(io::ErrorKind::UnexpectedEof)?;
            Ok(Event::Key(event::KeyEvent::new(*code, *modifiers)))
        });
        line.expect("the keys end the line")
            .map(|line| line.to_string())
    }

    #[test]
    fn control_characters_of_a_scanner_are_not_part_of_the_line() {
        let control = |letter| (KeyCode::Char(letter), KeyModifiers::CONTROL);
        let letter = |letter| (KeyCode::Char(letter), KeyModifiers::NONE);
        let keys = [
            control('j'),
            control('b'),
            letter('9'),
            letter(' '),
            letter('0'),
            control('j'),
        ];
        assert_eq!(typed(&keys).as_deref(), Some("9 0"));
    }

    #[test]
    fn a_line_can_be_corrected_and_cancelled() {
        let key = |code| (code, KeyModifiers::NONE);
        let letter = |letter| key(KeyCode::Char(letter));
        let keys = [
            letter('9'),
            letter('x'),
            key(KeyCode::Backspace),
            letter('0'),
        ];
        let ended = [&keys[..], &[key(KeyCode::Enter)]].concat();
        assert_eq!(typed(&ended).as_deref(), Some("90"));
        let control_c = (KeyCode::Char('c'), KeyModifiers::CONTROL);
        for last in [control_c, key(KeyCode::Esc)] {
            assert_eq!(typed(&[&keys[..], &[last]].concat()), None);
        }
    }
}
