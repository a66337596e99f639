//! Decides which answer a path gets. One table leads requests to their answers, and `/openapi.json`
//! describes the same table.

use std::sync::Arc;

use control::history::History;
use control::model::Status;
use control::schema::{Schema, schema};
use election::Epoch;

use super::metrics::{self, Format};
use super::readiness::{not_following, not_taking_part};
use super::request::{HttpRequest, Method, Refusal};
use super::response::{EVENTS, JSON, METHODS, PLAIN, Response};
use super::site::{Site, json};
use super::{description, page};

/// A path that the server answers.
pub struct Route {
    /// `{name}` at its end stands for any name.
    pub path: &'static str,
    /// What it answers.
    pub text: &'static str,
    /// The media type of that.
    pub kind: &'static str,
    /// The structure of the document, if it has one.
    pub schema: Option<fn() -> Schema>,
    /// When the answer is 503 instead; `None` if it never is.
    pub unavailable: Option<&'static str>,
    answer: fn(&Site, &HttpRequest, name: &[u8]) -> Response,
}

pub static ROUTES: [Route; 13] = [
    Route { text: "A page for people, which updates itself", ..route("/", HTML, overview) },
    Route {
        text: "This server is the boss",
        unavailable: Some("Another server is the boss, or none"),
        ..route("/boss", PLAIN, boss)
    },
    Route {
        text: "Another server is the boss, and this one follows",
        unavailable: Some(
            "This server is the boss, there is no boss, or this server has a problem",
        ),
        ..route("/follower", PLAIN, follower)
    },
    Route {
        text: "This server has the role",
        unavailable: Some("This server has another role, or none"),
        ..route("/role/{name}", PLAIN, role)
    },
    Route { text: "bossd runs", ..route("/health", PLAIN, health) },
    Route {
        text: "This server takes part in the cluster",
        unavailable: Some("This server does not take part, and the text says why"),
        ..route("/ready", PLAIN, ready)
    },
    Route {
        text: "The document of `bossctl status --json`",
        schema: Some(schema::<Status>),
        ..route("/status.json", JSON, status)
    },
    Route {
        text: "The document of `bossctl history --json`",
        schema: Some(schema::<History>),
        ..route("/history.json", JSON, history)
    },
    Route { text: "Metrics for Prometheus and similar tools", ..route("/metrics", PLAIN, metrics) },
    Route {
        text: "Server-sent events: the event `status` has the document of /status.json, first at \
               once, then at each change",
        unavailable: Some("Too many clients listen"),
        ..route("/events", EVENTS, events)
    },
    Route { text: "This description", ..route("/openapi.json", JSON, openapi) },
    Route { text: "The style of the page", ..route("/style.css", STYLE, style) },
    Route { text: "The script of the page", ..route("/page.js", SCRIPT, script) },
];

const HTML: &str = "text/html; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
const OPEN_METRICS: &str = "application/openmetrics-text";

const fn route(
    path: &'static str,
    kind: &'static str,
    answer: fn(&Site, &HttpRequest, &[u8]) -> Response,
) -> Route {
    Route { path, text: "", kind, schema: None, unavailable: None, answer }
}

/// Returns the response to a request. It is true at this moment, so it has to be sent at once.
pub fn answer(request: &HttpRequest, site: &Site) -> Response {
    if site.is_local && request.uses_a_name() {
        return Refusal::OtherSite.into();
    }
    let response = match find(&request.path) {
        Some((route, name)) => (route.answer)(site, request, name),
        None => Response::line(404, "there is no such path: /openapi.json has those that exist"),
    };
    match request.method {
        Method::Get | Method::Head => response,
        Method::Options => response.without_body().header("Allow", METHODS),
    }
}

/// Returns the route of a path, and the name at its end.
pub fn find(path: &[u8]) -> Option<(&'static Route, &[u8])> {
    ROUTES.iter().find_map(|route| match route.path.strip_suffix("{name}") {
        Some(start) => path.strip_prefix(start.as_bytes()).map(|name| (route, name)),
        None => (path == route.path.as_bytes()).then_some((route, b"".as_slice())),
    })
}

/// The permit alone decides. It ends by itself, even while the election's thread stands still.
fn boss(site: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    if let Some(Epoch(epoch)) = site.boss() {
        return Response::line(200, &format!("boss, epoch {epoch}"));
    }
    let picture = site.picture();
    let is_shadow = picture.background.config().node.shadow;
    let text = match &picture.snapshot.boss {
        Some((boss, _)) if *boss != picture.snapshot.me => format!("not the boss: it is {boss}"),
        Some(_) if is_shadow => "not the boss: a shadow does not do the job".to_owned(),
        Some(_) => "not the boss: the permit of this server has ended".to_owned(),
        None => "not the boss: this server knows of none".to_owned(),
    };
    Response::line(503, &text)
}

fn follower(site: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    let shown = site.shown();
    match not_following(&shown) {
        Some(why) => Response::line(503, &format!("no follower: {why}")),
        None if site.boss().is_some() => {
            Response::line(503, "no follower: this server is the boss")
        }
        None => Response::line(200, "follower"),
    }
}

fn role(site: &Site, _: &HttpRequest, name: &[u8]) -> Response {
    let picture = site.picture();
    let state = &picture.snapshot.state;
    let known: Vec<&str> = state.policy.roles.iter().map(|rule| rule.name.as_str()).collect();
    let Some(name) = known.iter().find(|known| known.as_bytes() == name) else {
        let text = if known.is_empty() {
            "the cluster has no roles".to_owned()
        } else {
            format!("there is no such role; there are {}", known.join(", "))
        };
        return Response::line(404, &text);
    };
    let given = state.roles.given.get(&picture.snapshot.me);
    let epoch = given.filter(|given| given.role.as_str() == *name).map(|given| given.epoch);
    // The permission has an epoch and no name. It belongs to the role with that epoch.
    match site.role() {
        Some(present) if epoch == Some(present) => {
            Response::line(200, &format!("{name}, epoch {}", present.0))
        }
        _ => Response::line(503, &format!("this server does not have the role {name}")),
    }
}

fn health(_: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    Response::line(200, "bossd runs")
}

fn ready(site: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    match not_taking_part(&site.shown()) {
        Some(why) => Response::line(503, &format!("not ready: {why}")),
        None => Response::line(200, "ready"),
    }
}

fn status(site: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    Response::new(200, JSON, site.shown().json())
}

fn history(site: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    Response::new(200, JSON, json(site.shown().history()))
}

fn metrics(site: &Site, request: &HttpRequest, _: &[u8]) -> Response {
    let (format, kind) = if request.accept.contains(OPEN_METRICS) {
        (Format::OpenMetrics, "application/openmetrics-text; version=1.0.0; charset=utf-8")
    } else {
        (Format::Text, "text/plain; version=0.0.4; charset=utf-8")
    };
    let text = site.render(|view| metrics::render(view, format));
    Response::new(200, kind, text.into_bytes())
}

fn events(site: &Site, request: &HttpRequest, _: &[u8]) -> Response {
    let Ok(place) = Arc::clone(&site.streams).try_acquire_owned() else {
        let text = "too many clients listen: try again later, or read /status.json";
        return Response::line(503, text).header("Retry-After", "5");
    };
    Response::events((request.method == Method::Get).then_some(place))
}

fn openapi(_: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    Response::new(200, JSON, description::document())
}

/// The page loads nothing from elsewhere, and only what is in this program.
fn overview(site: &Site, _: &HttpRequest, _: &[u8]) -> Response {
    let html = site.render(page::render);
    Response::new(200, HTML, html.into_bytes()).header("Content-Security-Policy", POLICY)
}

const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; \
    connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
    frame-ancestors 'none'";

fn style(_: &Site, request: &HttpRequest, _: &[u8]) -> Response {
    Response::file(request, STYLE, page::STYLE)
}

fn script(_: &Site, request: &HttpRequest, _: &[u8]) -> Response {
    Response::file(request, SCRIPT, page::SCRIPT)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crosscheck::manual::{listed, section};

    use super::*;

    #[test]
    fn the_manual_has_each_path_and_no_other() {
        let page = crosscheck::text("man/boss-http.7");
        let items = listed(section(&page, ".Sh PATHS"), ".It Pa ");
        let described: BTreeSet<&str> = items.iter().flat_map(|item| item.split(" , ")).collect();
        let answered = ROUTES.iter().map(|route| route.path.replace("{name}", "NAME"));
        let answered: BTreeSet<String> = answered.collect();
        assert_eq!(described, answered.iter().map(String::as_str).collect());
    }

    #[test]
    fn only_a_role_has_a_name_and_no_path_is_guessed() {
        let found = |path: &str| find(path.as_bytes()).map(|(route, _)| route.path);
        assert_eq!(found("/boss"), Some("/boss"));
        assert_eq!(find(b"/role/green").map(|(_, name)| name), Some(b"green".as_slice()));
        for other in ["", "//", "/boss/", "/Boss", "/role", "/../boss", "/status.json/x"] {
            assert_eq!(found(other), None, "{other}");
        }
    }
}
