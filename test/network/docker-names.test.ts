// Resolves every form of name on tsswarm and on a real dockerd in swarm mode, both running the same stack. Where they
// differ on purpose, the row has Docker's answer too, and docs/reference/swarm-differences.md says why.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hostname } from "node:os";
import { test } from "node:test";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { Docker } from "../bench/support/docker.ts";
import { bound } from "../cluster/support/timeouts.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { NameScene } from "./support/name-fixture.ts";

type Row = readonly [asker: string, asked: string, answer: string, dockersAnswer?: string];

const WEB = "web.1@front web.2@front";
const DB = "db.1@front db.2@front";
const LOOKUPS: readonly Row[] = [
  ["client.1", "s_web", "vip:web@front"],
  ["client.1", "web", "vip:web@front"],
  ["client.1", "WEB", "vip:web@front"],
  ["client.1", "web.s_front", "vip:web@front"],
  ["client.1", "db", DB],
  ["client.1", "tasks.s_web", WEB],
  ["client.1", "tasks.web", WEB],
  ["client.1", "tasks.www", WEB],
  ["client.1", "tasks.web.s_front", WEB],
  ["client.1", "tasks.db", DB],
  ["client.1", "tasks.sick", ""],
  ["client.1", "s_web.1.<task web.1>", "web.1@front"],
  ["client.1", "s_web.1.<task web.1>.s_front", "web.1@front"],
  ["client.1", "<id web.2>", "web.2@front"],
  ["client.1", "<id queue.1>", "queue.1@front"],
  ["client.1", "db-1", "db.1@front"],
  ["client.1", "db-2.s_front", "db.2@front"],
  ["client.1", "tasks.db-1", ""],
  ["client.1", "Rabbit1", "queue.1@front"],
  ["client.1", "rabbit1", "queue.1@front"],
  ["client.1", "mail.example.test", "mail.1@front"],
  ["client.1", "mail.example", ""],
  ["client.1", "on-<node>", "agent@front"],
  ["client.1", "shared", "twin.1@front twin.2@front"],
  ["client.1", "gateway", "both.1@front"],
  ["client.1", "vault", ""],
  ["hidden.1", "gateway", "both.1@back"],
  ["both.1", "vault", "hidden.1@back"],
  ["both.1", "gateway.s_back", "both.1@back"],
  ["queue.1", "rabbit1", "queue.1@front"],
  ["client.1", "tool", "tool@front"],
  ["client.1", "helper", "tool@front"],
  ["client.1", "toolbox", "tool@front"],
  ["client.1", "<id tool>", "tool@front"],
  ["tool", "db-1", "db.1@front"],
  ["tool", "tasks.web", WEB],
  ["tool", "<id web.1>", "web.1@front"],
  ["tool", "toolbox", "tool@front"],
  // Service names win.
  ["client.1", "www", "vip:web@front", "rival.1@front vip:web@front"],
  ["client.1", "store", "vip:web@front", "store@front vip:web@front"],
  // A task's own hostname resolves to that task only.
  ["twin.1", "shared", "twin.1@front", "twin.1@front twin.2@front"],
  // A host name resolves before the task is healthy.
  ["client.1", "patient", "sick.1@front", ""],
  // Slots have names.
  ["client.1", "s_web.2", "web.2@front", ""],
];
const REVERSE_LOOKUPS: readonly Row[] = [
  ["client.1", "web.1@front", "s_web.1.<task>.s_front"],
  ["client.1", "db.2@front", "s_db.2.<task>.s_front"],
  ["client.1", "tool@front", "tool.s_front"],
  ["client.1", "vip:web@front", "s_web.s_front", ""],
];
/** What /etc/hosts lists for each container's own host name. */
const OWN_ADDRESSES: Readonly<Record<string, readonly [answer: string, dockersAnswer?: string]>> = {
  "web.1": ["web.1@front"],
  "queue.1": ["queue.1@front"],
  "mail.1": ["mail.1@front"],
  "both.1": ["both.1@back both.1@front"],
  tool: ["tool@front"],
  "alone.1": ["IPv4"],
  local: ["IPv4"],
  // With a published port and no network, `hostname -i` fails on Docker.
  "open.1": ["IPv4", ""],
};

const lab = await openTestLab({ name: "dnames", workers: 0 });

async function check(scene: NameScene, { isDocker }: { readonly isDocker: boolean }): Promise<void> {
  const [seen, wanted]: [Record<string, unknown>, Record<string, unknown>] = [{}, {}];
  // Run concurrently, because an unresolvable name takes seconds.
  const lookups = [...LOOKUPS, ...REVERSE_LOOKUPS].map(async (row) => {
    const [asker, asked, answer, dockersAnswer = answer] = row;
    const title = `${asker} asks for ${asked}`;
    const name = asked.replace("<node>", isDocker ? hostname() : "m1");
    seen[title] = await (LOOKUPS.includes(row) ? scene.lookup(asker, name) : scene.reverse(asker, asked));
    wanted[title] = isDocker ? dockersAnswer : answer;
  });
  await Promise.all(lookups);
  for (const [asker, [ours, dockers = ours]] of Object.entries(OWN_ADDRESSES)) {
    const hosts = isDocker ? dockers : ours;
    seen[asker] = await scene.ownAddresses(asker);
    wanted[asker] = { hosts, hasFirst: hosts !== "" };
  }
  assert.deepEqual(seen, wanted);
}

test("dockerd answers as the table says", () =>
  Docker.with(
    async (docker) => {
      const api = new ApiClient(docker.socket);
      execFileSync("nsenter", [`--net=/proc/${docker.pid}/ns/net`, "ip", "link", "set", "lo", "up"]);
      const command = (words: readonly string[]): Promise<number> => docker.run(words, bound());
      await command(["load", "--input", demoImage()]);
      await command(["swarm", "init", "--advertise-addr", "127.0.0.1"]);
      // Use the image ID to avoid a registry lookup.
      const { Id: image } = await api.ok<{ Id: string }>(`GET /images/${DEMO}/json`);
      // Docker needs iptables to redirect port 53 to its DNS server. The port that the server listens on needs nothing.
      const server = "$(netstat -lnu | grep -o '127.0.0.11:[0-9]*')";
      const scene = await NameScene.deploy({ api, command, image, server, file: `${lab.scratch}/docker.yml` });
      await check(scene, { isDocker: true });
    },
    bound(),
    { runsContainers: true },
  ));

test("tsswarm answers as the table says", async () => {
  const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  const command = (words: readonly string[]): Promise<string> =>
    lab.run(...words, ...(words[0] === "stack" ? ["--detach"] : []));
  const scene = await NameScene.deploy({ api, command, image: DEMO, server: "", file: `${lab.scratch}/tsswarm.yml` });
  await check(scene, { isDocker: false });
});
