//! The facts of an OpenAPI description: all parameters, answers, fields and enum values, whether or not a tour sees them.

use serde_json::Value;

use super::facts::Facts;

pub(crate) fn add(facts: &mut Facts, description: &Value) {
    let mut reader = Reader { facts, description };
    for (path, methods) in fields(&description["paths"]) {
        for (method, operation) in fields(methods) {
            let route = format!("openapi {} {path}", method.to_uppercase());
            reader.operation(&route, operation);
        }
    }
}

struct Reader<'a> {
    facts: &'a mut Facts,
    description: &'a Value,
}

impl Reader<'_> {
    fn operation(&mut self, route: &str, operation: &Value) {
        // Generated clients name their functions after it.
        let id = &operation["operationId"];
        self.facts.add(route, format!("operation {id}"));
        for parameter in items(&operation["parameters"]) {
            let name = format!("{} {}", text(&parameter["in"]), text(&parameter["name"]));
            if parameter["required"] == true {
                self.facts.requires(route, &name);
            }
            self.schema(&format!("{route} {name}"), &parameter["schema"]);
        }
        for (status, response) in fields(&operation["responses"]) {
            let answer = format!("{route} {status}");
            self.facts.exists(&answer);
            for (header, _) in fields(&response["headers"]) {
                self.facts.add(&answer, format!("header {header}"));
            }
            for (media_type, content) in fields(&response["content"]) {
                self.facts.add(&answer, media_type);
                self.schema(&format!("{answer} body"), &content["schema"]);
            }
        }
    }

    fn schema(&mut self, subject: &str, schema: &Value) {
        self.facts.exists(subject);
        let reference = text(&schema["$ref"]).strip_prefix('#');
        if let Some(named) = reference.and_then(|pointer| self.description.pointer(pointer)) {
            self.schema(subject, named);
        }
        for part in ["allOf", "anyOf", "oneOf"]
            .iter()
            .flat_map(|it| items(&schema[it]))
        {
            self.schema(subject, part);
        }
        let kinds = items(&schema["type"]).chain([&schema["type"]]).map(text);
        for kind in kinds.filter(|kind| !["", "null"].contains(kind)) {
            self.facts.add(subject, kind);
        }
        for value in items(&schema["enum"]) {
            self.facts.add(subject, format!("may be {value}"));
        }
        if let Some(default) = schema.get("default") {
            self.facts.add(subject, format!("default {default}"));
        }
        for name in items(&schema["required"]) {
            self.facts
                .add(subject, format!("always has {}", text(name)));
        }
        for (name, property) in fields(&schema["properties"]) {
            self.schema(&format!("{subject}.{name}"), property);
        }
        if let Some(item) = schema.get("items") {
            self.schema(&format!("{subject}[]"), item);
        }
    }
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
