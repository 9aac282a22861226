// Checks that skopeo can read, and podman can run, an image built by tsswarm.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { openCgroups } from "../../native/index.ts";
import { NEVER } from "../container/support/engine.ts";
import { skopeo } from "../support/registry/skopeo.ts";
import { BASE, openBuildNode } from "./support/node.ts";
import { containersTool } from "./support/podman.ts";

const DOCKERFILE = `FROM ${BASE} AS made
RUN mkdir /out && echo hi > /out/a && ln /out/a /out/b && ln -s a /out/c
FROM ${BASE}
RUN mkdir /old && touch /old/gone
RUN rm -r /bin/vi /old && mkdir /old && touch /old/new
WORKDIR /srv
COPY --from=made --chown=app:staff /out .
ADD --link more.tar .
COPY --chmod=755 <<"END" /bin/show
#!/bin/sh
echo $GREETING $(id -u) $PWD $(cat c) $(stat -c '%h %u:%g' b) $(ls . /old /bin/vi 2>/dev/null)
END
ENV GREETING=hello
USER app
CMD ["show"]
`;

test("a built image passes skopeo inspect and runs under podman", async (t) => {
  const node = await openBuildNode("podman");
  await node.build(DOCKERFILE, { files: { "more.tar": { data: writeTar([{ path: "d" }]) } } });
  const archive = join(node.dir, "app.tar");
  await writeFile(archive, node.images.save(["app"], NEVER));
  const image = `docker-archive:${archive}`;
  assert.partialDeepStrictEqual(JSON.parse(await skopeo("inspect", image)), { Os: "linux", Env: ["GREETING=hello"] });

  const cgroup = `/tsswarm-test-podman-${process.pid}`;
  t.after(() => openCgroups().removeTree(cgroup, NEVER));
  const flags = [
    "--rm",
    "--network=none",
    `--cgroup-parent=${cgroup}`,
    "--cgroups=no-conmon",
    "--ulimit=nofile=1024",
    "--ulimit=nproc=1024",
  ];
  const said = await containersTool("podman", join(node.dir, "podman"), ["run", ...flags, image]);
  assert.equal(said, "hello 1000 /srv hi 2 1000:50 .: a b c d /old: new\n");
});
