//! The files of the console.

/// A file that the browser loads.
pub(super) struct File {
    /// Path below `/console/`.
    pub(super) path: &'static str,
    pub(super) content: &'static [u8],
}

macro_rules! files {
    ($($path:literal),* $(,)?) => {
        &[$(File { path: $path, content: include_bytes!(concat!("assets/", $path)) }),*]
    };
}

/// All files except for `index.html`.
pub(super) const FILES: &[File] = files![
    "absence.js",
    "aliases.js",
    "api.js",
    "app.js",
    "app_passwords.js",
    "base.css",
    "changes.js",
    "client_setup.js",
    "components.css",
    "deleted.js",
    "devices.js",
    "dom.js",
    "filter_script.js",
    "format.js",
    "groups.js",
    "i18n.js",
    "icon.svg",
    "names.js",
    "pages/account.js",
    "pages/accounts.js",
    "pages/audit.js",
    "pages/cluster.js",
    "pages/doctor.js",
    "pages/domain.js",
    "pages/domains.js",
    "pages/groups.js",
    "pages/mine.js",
    "pages/overview.js",
    "pages/quarantine.js",
    "pages/queue.js",
    "pages/recall.js",
    "pages/regions.js",
    "pages/trace.js",
    "password.js",
    "protection.js",
    "second_factor.js",
    "steps.js",
    "ui.js",
    "usage.js",
    "withheld.js",
    "zh.js",
];

/// The page that the browser loads first.
pub(super) const INDEX: &[u8] = include_bytes!("assets/index.html");

impl File {
    /// Returns the file's media type.
    pub(super) fn media_type(&self) -> &'static str {
        match self.path.rsplit_once('.').map(|(_, kind)| kind) {
            Some("js") => "text/javascript; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            Some("svg") => "image/svg+xml",
            _ => "application/octet-stream",
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    #[test]
    fn binary_contains_all_console_files() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/console/assets");
        let mut found = Vec::new();
        for place in ["", "pages/"] {
            for entry in
                fs::read_dir(folder.join(place)).expect("a folder").map(|entry| entry.expect("readable"))
            {
                if entry.file_type().expect("known").is_file() {
                    found.push(format!("{place}{}", entry.file_name().to_string_lossy()));
                }
            }
        }
        found.retain(|path| path != "index.html");
        found.sort();
        let listed: Vec<&str> = FILES.iter().map(|file| file.path).collect();
        assert_eq!(found, listed);
    }

    /// Returns the texts that a script passes to the translation function `t`.
    fn texts(script: &str) -> impl Iterator<Item = &str> {
        let calls = script.match_indices("t('");
        let calls = calls.filter(|(at, _)| !script[..*at].ends_with(|before: char| before.is_alphanumeric()));
        calls.filter_map(|(at, call)| script[at + call.len()..].split('\'').next())
    }

    #[test]
    fn all_console_texts_are_translated() {
        let file = |path: &str| FILES.iter().find(|file| file.path == path).expect("listed").content;
        let chinese = std::str::from_utf8(file("zh.js")).expect("UTF-8");
        let scripts = FILES.iter().filter(|file| file.path.ends_with(".js") && file.path != "zh.js");
        let scripts: Vec<&str> =
            scripts.map(|file| std::str::from_utf8(file.content).expect("UTF-8")).collect();
        let used: Vec<&str> = scripts.iter().flat_map(|script| texts(script)).collect();
        let missing: Vec<_> =
            used.iter().filter(|text| !chinese.contains(&format!("  '{text}': "))).collect();
        assert!(missing.is_empty() && used.len() > 100, "{missing:#?}");
    }
}
