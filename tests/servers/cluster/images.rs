//! Searches whose hosts have images, over SSH and Slurm.

use super::{Cluster, INSTALLED};

/// Asserts that it has the submitter's variable and mounts.
const PROGRAM: &str = r#"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(void) {
    int holds = !strcmp(getenv("WORD"), "ping") && !access("/near/link", R_OK) && !access("/far/empty", R_OK);
    if (chdir(getenv("ANTITHESIS_OUTPUT_DIR"))) return 1;
    FILE *lines = fopen("sdk.jsonl", "a");
    fputs("{\"antithesis_setup\":{\"status\":\"complete\",\"details\":null}}\n", lines);
    fprintf(lines,
        "{\"antithesis_assert\":{\"id\":\"all arrived\",\"message\":\"all arrived\",\"assert_type\":\"always\","
        "\"display_type\":\"Always\",\"must_hit\":true,\"hit\":true,\"condition\":%s,\"location\":{\"file\":\"app.c\","
        "\"function\":\"main\",\"class\":\"\",\"begin_line\":1,\"begin_column\":1}}}\n",
        holds ? "true" : "false");
    fclose(lines);
    for (;;) sleep(1);
}
"#;

const COMPOSE: &str = "
services:
  app:
    image: tiny:1
    environment:
      WORD: ${WORD}
    volumes:
      - ./near:/near
      - /run/far:/far
";

/// Makes a project under `/run`, which only h1 can see.
const MAKE_PROJECT: &str = r#"set -e
mkdir -p /run/own/images /run/own/near /run/far/empty
touch /run/own/near/.hidden
ln -s .hidden /run/own/near/link
mv compose.yaml /run/own
cc -static -o app app.c
tar cf layer.tar app
layer=$(sha256sum layer.tar | cut -c -64)
echo '{"os":"linux","architecture":"amd64","config":{"Cmd":["/app"]},"rootfs":{"diff_ids":["sha256:'$layer'"]}}' >config
echo '[{"Config":"config","RepoTags":["tiny:1"],"Layers":["layer.tar"]}]' >manifest.json
tar cf /run/own/images/tiny.tar manifest.json config layer.tar
"#;

const SEARCH: &str = "rumormill explore /run/own/compose.yaml --seeds 1..4 --no-guidance";

#[test]
fn searches_with_images_match_local_results_and_copy_each_image_once() {
    let cluster = Cluster::new();
    cluster.write("app.c", PROGRAM);
    cluster.write("compose.yaml", COMPOSE);
    cluster.write_script("make-project", MAKE_PROJECT);
    cluster.submit("bin/make-project").expect(0);
    let search = format!("WORD=ping {SEARCH} --json");
    let local = super::without_code(cluster.submit(&search).expect(0).json());
    let on_h2 = |command: &str| cluster.run(2, &cluster.configured(command)).expect(0).out;

    let ssh = format!("ssh://h2 --shards 2 {INSTALLED}");
    for copies in [1, 0] {
        let output = cluster.submit(&format!("{search} --on {ssh}")).expect(0);
        assert_eq!(output.err.matches("copying the image tiny:1 to h2").count(), copies, "{output:#?}");
        assert_eq!(output.json(), local);
    }
    assert!(cluster.equals_local(&format!("WORD=other {SEARCH}"), &ssh, 1)["failure"].is_object());
    assert!(on_h2("rumormill images").contains("tiny:1"));
    assert!(on_h2("rumormill images --clear && rumormill images").contains("0 images"));

    let slurm = format!("{search} --on slurm --shards 2 --slurm-option=--nodelist=h2");
    assert_eq!(cluster.submit(&slurm).expect(0).json(), local);
    // The next search neither reads nor writes the export.
    cluster.submit("test -s jobs/images/sha256-* && truncate -s 0 jobs/images/sha256-*").expect(0);
    assert_eq!(cluster.submit(&slurm).expect(0).json(), local);
    cluster.submit("test ! -s jobs/images/sha256-*").expect(0);
    cluster.await_cleanup(&[1, 2, 3]);
}
