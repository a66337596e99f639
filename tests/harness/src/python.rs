//! Virtual environments for tests whose other side is a Python program or package. Each is created
//! once from a requirements file.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the directory of the environment `name`, or the reason why it cannot be created. It is
/// beside the build output, so `cargo clean` removes it. It is created again if `requirements` has
/// changed.
pub fn environment(name: &str, requirements: &Path) -> Result<PathBuf, String> {
    let environment = crate::target_directory().join("tools").join(name);
    let (wanted, made) = (fs::read(requirements), environment.join("requirements.txt"));
    let wanted = wanted.map_err(|error| format!("{}: {error}", requirements.display()))?;
    if fs::read(&made).is_ok_and(|from| from == wanted) {
        return Ok(environment);
    }
    let python = |program: &Path, arguments: &[&str], last: &Path| {
        let output = Command::new(program).args(arguments).arg(last).output();
        output.map_err(|error| format!("{}: {error}", program.display()))
    };
    let venv = python(Path::new("python3"), &["-m", "venv", "--clear"], &environment)?;
    if !venv.status.success() {
        return Err("python3 makes no venv: install python3-venv".to_owned());
    }
    // Most modules are never imported.
    let install =
        ["-m", "pip", "install", "--quiet", "--no-compile", "--disable-pip-version-check", "-r"];
    let pip = python(&environment.join("bin/python"), &install, requirements)?;
    if !pip.status.success() {
        let error = String::from_utf8_lossy(&pip.stderr);
        let why = error.lines().last().unwrap_or_default();
        return Err(format!("{name} cannot be installed: {why}"));
    }
    // Written last, so that an incomplete environment is created again.
    fs::write(&made, wanted).map_err(|error| format!("{}: {error}", made.display()))?;
    Ok(environment)
}
