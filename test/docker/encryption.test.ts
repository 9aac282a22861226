// Docker's CLI creates encrypted networks, and keeps the tunnel's settings, which it does not know.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { dockerHost } from "../cluster/support/python-sdk.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";

const lab = await openTestLab({ name: "dcrypt", workers: 0 });

async function docker(line: string): Promise<string> {
  const ran = await lab.on("m1", [DOCKER_CLI, "-H", dockerHost(lab, "m1"), ...line.split(" ")]);
  if (ran.code !== 0) throw new Error(ran.stderr);
  return ran.stdout.trim();
}

async function tsswarm(line: string): Promise<string> {
  return (await lab.run(...line.split(" "))).trim();
}

test("network create and stack deploy make encrypted networks", async () => {
  await docker("network create -d overlay --attachable --opt encrypted secret");
  assert.match(await docker("network inspect -f {{.Options}} secret"), / encrypted:\]$/);
  assert.match(await docker(`run --rm --network secret ${DEMO} ip link`), /mtu 1390 /);
  const file = `${lab.scratch}/compose.yml`;
  const networks = { default: { driver_opts: { encrypted: "true" } } };
  writeFileSync(file, JSON.stringify({ services: { web: { image: DEMO, stop_signal: "SIGKILL" } }, networks }));
  for (let again = 0; again < 2; again += 1) await docker(`stack deploy --resolve-image=never -c ${file} shop`);
  await lab.untilRunning("shop_web", 1);
  assert.match(await tsswarm("exec shop_web.1 ip link"), /mtu 1390 /);
  for (const driver of ["bridge", "macvlan"])
    await assert.rejects(
      docker(`network create -d ${driver} --scope swarm --opt encrypted x`),
      /only overlay networks can be encr/,
    );
});

test("swarm update and node update keep the settings", async () => {
  assert.equal(await tsswarm("network inspect -f {{.Encrypted}} ingress"), "false");
  await tsswarm("swarm update --encrypt-data-path --tunnel-port 5000");
  await tsswarm("node update --relay self");
  await docker("swarm update --task-history-limit=3");
  await docker("node update --label-add a=b m1");
  assert.match(await tsswarm("info"), /Encrypt Data Path: true\n +Tunnel Port: +5000\n/);
  assert.match(
    await tsswarm("node inspect -f {{.Spec.Relay}},{{.Tunnel.WireGuard}} m1"),
    /^true,(kernel|wireguard-go)$/,
  );
  assert.equal(await tsswarm("network inspect -f {{.Encrypted}} ingress"), "true");
  await tsswarm("node update --relay=false self");
  assert.doesNotMatch(await tsswarm("node inspect --pretty m1"), /Relay/);
});
