// The images of the stacks in stacks.ts. Only Docker has them, with the same IDs on every node.

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { all } from "../../../deploy/migrate/hosts.ts";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { type StandIn, postgresStandIn } from "../../cluster/support/example-images.ts";
import { file } from "../../stateful/support/debian-image.ts";
import { DOCKER_MANAGER, NODES, type SwarmLab } from "./swarm-lab.ts";

export const IMAGES = { web: "shop/web:1", db: "shop/postgres:15", edge: "edge/proxy:1" } as const;

const COMMANDS = ["cat", "grep", "hostname", "httpd", "sh", "sha256sum", "sleep", "timeout", "wget"];

/** In Docker, the source of /etc/hostname is in dockerd's data root. Requests in progress get 0.2 s after SIGTERM. */
const entrypoint = (prepare: string): string => `#!/bin/sh
set -e
engine=tsswarm
if grep -q '/dockerd/data/containers/.* /etc/hostname ' /proc/self/mountinfo; then engine=docker; fi
${prepare}
trap 'kill $!; sleep 0.2; exit 0' TERM
httpd -f -h /www &
wait
`;
const WEB = entrypoint('{ cat /site; echo "web $engine $(hostname)"; } > /www/index.html');
const EDGE = entrypoint('echo "edge $engine $(hostname)" > /identity');
const PROXY = `#!/bin/sh
read -r identity < /identity
if page=$(wget -qO- http://shop_web/ 2>&1); then status='200 OK'; else status='502 Bad Gateway'; fi
printf 'Status: %s\\r\\n\\r\\n%s\\n%s\\n' "$status" "$page" "$identity"
`;

export async function loadImages(swarm: SwarmLab): Promise<void> {
  const path = `${swarm.lab.scratch}/images.tar`;
  for (const [name, { archive, changes }] of [
    [IMAGES.web, busybox({ "bin/entrypoint": WEB })],
    [IMAGES.edge, busybox({ "bin/entrypoint": EDGE, "www/cgi-bin/index.cgi": PROXY })],
    [IMAGES.db, postgresStandIn()],
  ] as const) {
    writeFileSync(path, archive);
    // Docker 20.10 cannot import a stop signal, so shop.yml sets it.
    const flags = changes.flatMap((change) => (change.startsWith("STOPSIGNAL") ? [] : ["--change", change]));
    await swarm.docker(DOCKER_MANAGER, "import", ...flags, path, name);
  }
  await swarm.docker(DOCKER_MANAGER, "save", "--output", path, ...Object.values(IMAGES));
  await all(
    NODES.filter((node) => node !== DOCKER_MANAGER),
    (node) => swarm.docker(node, "load", "--input", path),
  );
  rmSync(path);
}

function busybox(scripts: Readonly<Record<string, string>>): StandIn {
  const archive = writeTar([
    { path: "www", type: "5", mode: 0o755 },
    file("bin/busybox", readFileSync("/bin/busybox")),
    ...COMMANDS.map((name) => ({ path: `bin/${name}`, type: "2", linkPath: "busybox" })),
    ...Object.entries(scripts).map(([path, script]) => file(path, script)),
  ]);
  return { archive, changes: ["ENV PATH=/bin", 'CMD ["/bin/entrypoint"]'] };
}
