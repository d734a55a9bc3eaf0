//! Finds the line of a key in a YAML text.

use std::collections::BTreeMap;

use serde_saphyr::granit_parser::{Event, Parser};

/// The line of every key and list item, by its path, such as `rules.0.from`.
#[derive(Debug, Default)]
pub(super) struct Lines(BTreeMap<String, usize>);

/// A list or a mapping whose end has not been read yet.
enum Open {
    List { path: String, items: usize },
    Mapping { path: String, key: Option<String> },
}

impl Lines {
    /// `text` must have been parsed before: it is valid, and its keys are plain.
    pub(super) fn of(text: &str) -> Self {
        let (mut lines, mut open) = (BTreeMap::new(), Vec::new());
        for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
            let name = match &event {
                Event::Scalar { value, .. } => value.as_ref(),
                Event::Alias { .. } | Event::SequenceStart { .. } | Event::MappingStart { .. } => {
                    ""
                }
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                    open.pop();
                    continue;
                }
                _ => continue,
            };
            let path = match open.last_mut() {
                None => String::new(),
                Some(Open::List { path, items }) => {
                    *items += 1;
                    below(path, &(*items - 1).to_string())
                }
                Some(Open::Mapping { path, key }) => key
                    .take()
                    .unwrap_or_else(|| key.insert(below(path, name)).clone()),
            };
            lines.entry(path.clone()).or_insert(span.start.line());
            match event {
                Event::SequenceStart { .. } => open.push(Open::List { path, items: 0 }),
                Event::MappingStart { .. } => open.push(Open::Mapping { path, key: None }),
                _ => {}
            }
        }
        Self(lines)
    }

    /// Whether the key is written at this place, and not through an alias.
    pub(super) fn has(&self, path: &str) -> bool {
        self.0.contains_key(path)
    }

    /// The line of the key, or else of the nearest one that contains it.
    pub(super) fn line(&self, mut path: &str) -> Option<usize> {
        while !self.has(path) {
            path = path.rsplit_once('.')?.0;
        }
        self.0.get(path).copied()
    }
}

fn below(path: &str, name: &str) -> String {
    if path.is_empty() {
        name.to_owned()
    } else {
        format!("{path}.{name}")
    }
}
