//! The files that a host sees of the real machine.

use crate::support::project::Project;

#[test]
fn files_with_similar_paths_keep_their_own_contents() {
    let project = Project::empty();
    // The folders put the letters that differ at each position of a word of eight bytes.
    for length in 1..=8 {
        for first in 'a'..='z' {
            for second in 'a'..='z' {
                let path = format!("{}/{first}{second}.py", "d".repeat(length));
                project.write(&path, &format!("{path}\n"));
            }
        }
    }
    let script =
        "cd {folder}; for path in d*/*; do read text <$path; test $text = $path || exit 1; done; echo all $path";
    project.experiment(&format!("[host('a', ['sh', '-c', '{script}'])]"), "faults = [at('60s', wait())]");
    project.run("run t.star").expect(0);
    project.run("logs latest").expect(0).expect_stdout(&["all dddddddd/zz.py"]);
}
