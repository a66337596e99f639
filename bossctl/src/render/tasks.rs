//! Formats the tasks of a server: a table, and below each task what an operator has changed and how it
//! has failed.

use control::task::{Task, TaskState};

use super::NAME;
use super::page::{Page, duration, wall_clock};

const HEADER: [&str; 6] = ["task", "when", "every", "state", "last run", "took"];

/// Formats the tasks in the order of the configuration.
pub fn tasks(tasks: &[Task]) -> String {
    let mut page = Page::new(false);
    if tasks.is_empty() {
        page.line("no tasks (see [[task]] in cluster.toml(5); a shadow has none)");
        return page.text;
    }
    let rows: Vec<_> = tasks.iter().map(row).collect();
    let header = HEADER.map(str::to_owned);
    let all = || rows.iter().chain([&header]);
    let width = |column: usize| all().map(|row| row[column].chars().count()).max();
    let widths: Vec<usize> = (0..HEADER.len()).map(|column| width(column).unwrap_or(0)).collect();
    let line = |row: &[String; 6]| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ")
    };
    page.line(&line(&header));
    for (task, row) in tasks.iter().zip(&rows) {
        page.line(&line(row));
        if task.changed {
            let lasts = if task.saved { "and saved" } else { "until bossd restarts" };
            page.line(&format!("  changed by an operator, {lasts}"));
        }
        if let Some(why) = &task.failed {
            let times = match task.failures {
                0 | 1 => String::new(),
                many => format!(" {many} times in a row"),
            };
            page.wrapped("", 2, &format!("failed{times}: {why}"));
            for said in &task.output {
                page.wrapped("", 4, said);
            }
        }
    }
    page.text
}

fn row(task: &Task) -> [String; 6] {
    let none = || "-".to_owned();
    [
        task.name.chars().take(NAME).collect(),
        task.when.clone(),
        task.every_ms.map_or_else(|| "once".to_owned(), duration),
        state(task.state).to_owned(),
        task.started_s.map_or_else(none, wall_clock),
        task.took_ms.map_or_else(none, duration),
    ]
}

fn state(state: TaskState) -> &'static str {
    match state {
        TaskState::Running => "running",
        TaskState::Waiting => "waiting",
        TaskState::Paused => "paused",
        TaskState::Off => "off",
        TaskState::Done => "done",
    }
}

#[cfg(test)]
mod tests {
    use control::task::TasksReply;

    use super::*;

    #[test]
    fn each_task_has_a_row_and_a_failed_one_its_reason_and_output_below() {
        let golden = include_str!("../../../control/tests/tasks.json");
        let mut reply: TasksReply = serde_json::from_str(golden).expect("golden");
        assert_eq!(tasks(&reply.tasks), include_str!("../../tests/tasks.txt"));
        let failed = &mut reply.tasks[1];
        (failed.failures, failed.output) = (3, vec!["no such user".to_owned()]);
        let text = tasks(&reply.tasks);
        assert!(
            text.ends_with("\n  failed 3 times in a row: exited with status 3\n    no such user\n"),
            "{text}"
        );
        assert!(tasks(&[]).starts_with("no tasks"));
    }
}
