//! The page for people. It is complete without a script, and needs nothing from another server.
//!
//! - [`verdict`] writes the top: the boss, whether all is well, what to do, and what comes next
//! - [`member_table`] writes the table of the servers, and [`timeline`] what has happened
//! - [`text`] and [`times`] write HTML; only they decide what is markup
//!
//! The HTML stays the same while nothing happens. `page.js` fetches it again after each change, and
//! replaces only what differs. Nothing is rendered there a second time.

mod causes;
mod member_table;
mod text;
mod timeline;
mod times;
mod verdict;

use control::model::Level;

use super::View;
use text::Html;

/// Served as `/style.css`.
pub const STYLE: &str = include_str!("style.css");
/// Served as `/page.js`.
pub const SCRIPT: &str = include_str!("page.js");

/// Returns the page. It may only be served with a policy that allows no other style and script than
/// [`STYLE`] and [`SCRIPT`].
#[must_use]
pub fn render(view: &View<'_>) -> String {
    let mut page = Html::of(view.instance);
    head(&mut page, view);
    page.raw("<body>\n");
    header(&mut page, view);
    page.raw("<main>\n");
    verdict::add(&mut page, view);
    member_table::add(&mut page, view);
    timeline::add(&mut page, view);
    page.raw("</main>\n");
    footer(&mut page, view);
    page.raw("</body>\n</html>\n");
    page.finish()
}

/// Adds the head. The title and the icon tell the state in a tab that is not open.
fn head(page: &mut Html, view: &View<'_>) {
    let (word, icon) = match verdict::level(view) {
        Level::Safe => ("", SAFE),
        Level::Degraded => ("DEGRADED: ", DEGRADED),
        Level::Unsafe => ("UNSAFE: ", UNSAFE),
    };
    page.raw("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n");
    page.raw("<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n");
    page.raw("<meta name=\"color-scheme\" content=\"light dark\">\n");
    page.raw("<title>").raw(word).text(&verdict::headline(view)).raw(" (");
    page.text(&view.status.cluster).raw(")</title>\n");
    page.raw("<link id=\"icon\" rel=\"icon\" href=\"data:image/svg+xml,").raw(icon).raw("\">\n");
    // Relative addresses, for a proxy that serves the page below a path of its own.
    page.raw("<link rel=\"stylesheet\" href=\"style.css\">\n");
    page.raw("<script src=\"page.js\" defer></script>\n</head>\n");
}

/// Adds which server has answered, and when.
fn header(page: &mut Html, view: &View<'_>) {
    let status = view.status;
    let seen_s = view.now_s.saturating_sub(status.age_ms / 1_000);
    page.raw("<header>\n<p>Cluster <b>").text(&status.cluster).raw("</b>, as ").text(&status.node);
    page.raw(" sees it</p>\n<p id=\"seen\">").exact_time(seen_s, view.now_s);
    // The script removes the link.
    page.raw(" <a id=\"reload\" href=\"./\">Reload</a></p>\n</header>\n");
}

fn footer(page: &mut Html, view: &View<'_>) {
    page.raw("<footer>\n<p><code>man boss-runbook</code> says what to do in each case.</p>\n");
    page.raw("<p>bossd ").text(&view.status.version);
    page.raw(": <a href=\"status.json\">status</a>, <a href=\"history.json\">history</a>, ");
    page.raw("<a href=\"metrics\">metrics</a></p>\n</footer>\n");
}

// Icons as data, so that no other request is needed: a disc, a triangle and a square.
const SAFE: &str = "%3Csvg%20xmlns='http://www.w3.org/2000/svg'%20viewBox='0%200%2016%2016'%3E\
                    %3Ccircle%20cx='8'%20cy='8'%20r='8'%20fill='%230c8a46'/%3E%3C/svg%3E";
const DEGRADED: &str = "%3Csvg%20xmlns='http://www.w3.org/2000/svg'%20viewBox='0%200%2016%2016'%3E\
                        %3Cpath%20d='m8%200l8%2016H0z'%20fill='%23e08a00'/%3E%3C/svg%3E";
const UNSAFE: &str = "%3Csvg%20xmlns='http://www.w3.org/2000/svg'%20viewBox='0%200%2016%2016'%3E\
                      %3Cpath%20d='M0%200h16v16H0z'%20fill='%23d3192b'/%3E%3C/svg%3E";

#[cfg(test)]
mod tests;
