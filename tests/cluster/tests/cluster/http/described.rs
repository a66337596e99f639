//! Compares `/openapi.json` with what a real node answers: once with each path, and once with
//! schemathesis, which derives many requests from the description.

use std::path::Path;

use harness::http::Answer;
use harness::python;
use serde_json::Value;

use super::*;
use crate::hooks_under_fire::ctl;
use crate::steps::patient;

/// Returns the places where a document differs from its schema. It knows only what the description
/// uses.
fn differences(schema: &Value, value: &Value, root: &Value, at: &str) -> Vec<String> {
    if let Some(name) = schema["$ref"].as_str() {
        let name = name.strip_prefix("#/components/schemas/").expect("a component");
        return differences(&root["components"]["schemas"][name], value, root, at);
    }
    if let Some(ways) = schema["anyOf"].as_array() {
        let tried = ways.iter().map(|way| differences(way, value, root, at));
        return tried.min_by_key(Vec::len).expect("one way");
    }
    let fits = match schema["type"].as_str().expect("a type") {
        "object" => return fields(schema, value, root, at),
        "array" => {
            let Some(items) = value.as_array() else { return vec![format!("{at}: no list")] };
            let items = items.iter().flat_map(|item| differences(&schema["items"], item, root, at));
            return items.collect();
        }
        "string" => value.as_str().is_some_and(|text| {
            schema["enum"].as_array().is_none_or(|words| words.iter().any(|word| word == text))
        }),
        "integer" if schema["minimum"] == 0 => value.is_u64(),
        "integer" => value.is_i64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        "null" => value.is_null(),
        other => panic!("{at}: an unknown type {other}"),
    };
    if fits { Vec::new() } else { vec![format!("{at}: {value} is not {schema}")] }
}

fn fields(schema: &Value, value: &Value, root: &Value, at: &str) -> Vec<String> {
    let Some(found) = value.as_object() else { return vec![format!("{at}: no object")] };
    // The description of the description says no more.
    let Some(known) = schema["properties"].as_object() else { return Vec::new() };
    let required = schema["required"].as_array().expect("a list");
    let missing = required.iter().filter_map(Value::as_str).filter(|it| !found.contains_key(*it));
    let missing = missing.map(|name| format!("{at}.{name} is missing"));
    let inner = found.iter().flat_map(|(name, value)| match known.get(name) {
        Some(schema) => differences(schema, value, root, &format!("{at}.{name}")),
        None => vec![format!("{at}.{name} is not described")],
    });
    missing.chain(inner).collect()
}

/// Checks one answer against the description of its path.
fn conforms(path: &str, answer: &Answer, described: &Value, root: &Value) {
    let response = &described["responses"][answer.status.to_string()];
    assert!(response.is_object(), "{path}: status {} is not described", answer.status);
    let kind = answer.headers["content-type"].split(';').next().expect("a type");
    let schema = &response["content"][kind]["schema"];
    assert!(schema.is_object(), "{path}: {kind} is not described");
    let document = match kind {
        "application/json" => serde_json::from_str(&answer.body).expect("JSON"),
        _ => Value::String(answer.body.clone()),
    };
    let differences = differences(schema, &document, root, "");
    assert!(differences.is_empty(), "{path}: {differences:#?}");
}

#[test]
fn the_description_fits_what_each_path_answers() {
    let (mut bed, servers) = start();
    let boss = bed.boss();
    let root = ask(servers[0], "GET", "/openapi.json").expect("it answers").body;
    let root: Value = serde_json::from_str(&root).expect("JSON");
    let paths = root["paths"].as_object().expect("the paths");
    assert!(paths.len() > 10, "{paths:?}");
    // The events never end.
    for (path, described) in paths.iter().filter(|(path, _)| *path != "/events") {
        for server in &servers {
            let at = path.replace("{name}", "green");
            let answer = ask(*server, "GET", &at).expect("it answers");
            if answer.status == 404 {
                let content = &described["get"]["responses"]["4XX"]["content"];
                assert!(content["text/plain"].is_object() && *path == "/role/{name}", "{path}");
            } else {
                conforms(path, &answer, &described["get"], &root);
            }
        }
    }
    // bossctl prints the same documents.
    for (path, verb) in [("/status.json", "status"), ("/history.json", "history")] {
        let (_, said) = ctl(&bed, boss.index, &[verb, "--json"]);
        let document: Value = serde_json::from_str(&said).expect("JSON");
        let content = &paths[path]["get"]["responses"]["200"]["content"];
        let found = differences(&content["application/json"]["schema"], &document, &root, "");
        assert!(found.is_empty(), "bossctl {verb} --json: {found:#?}");
    }
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn schemathesis_finds_nothing() {
    const NAME: &str = "schemathesis_finds_nothing";
    let requirements = Path::new(env!("CARGO_MANIFEST_DIR")).join("client/http-requirements.txt");
    let tools = match python::environment("http-client", &requirements) {
        Ok(tools) => tools,
        Err(why) => return println!("SKIPPED {NAME}: {why}"),
    };
    // The tool takes much processor time, which must not cost the boss its lease.
    let (mut bed, servers) = start_with(&patient());
    let boss = bed.boss();
    // Of a follower: its /boss is 503 on purpose. All other errors are undocumented.
    let server = servers[(boss.index + 1) % 3];
    let mut command = Command::new(tools.join("bin/schemathesis"));
    command
        .args(["run", &format!("http://{server}/openapi.json"), "--url"])
        .arg(format!("http://{server}"))
        .args(["--exclude-path", "/events", "--exclude-checks", "not_a_server_error"])
        .args(["--max-examples", "20", "--seed", "16", "--generation-database", "none"])
        // On a busy machine, it takes its own requests for slow.
        .args(["--suppress-health-check", "too_slow"])
        .args(["--no-color", "--request-timeout", "10"])
        // No configuration of the user, and no proxy.
        .current_dir(bed.dir())
        .env("NO_PROXY", "*");
    let output = command.output().expect("it was installed");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}
