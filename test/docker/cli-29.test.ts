// Runs Docker CLI 29, which uses API 1.52, against tsswarmd.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { cachePath } from "../support/setup-cache.ts";

const CLI = cachePath("docker-cli/bin/docker");
const IMAGE = "tsswarm/demo:1";
const MIB = 2 ** 20;
const skip = !existsSync(CLI) && "run `node deploy/setup.mjs docker` with micromamba installed";
const { lab } = await openTestLab({ name: "newcli", workers: 0 });
const api = new ApiClient(labNodePaths(lab.name, "m1").socket);

async function docker(line: string, { input = "", version = "" } = {}): Promise<string> {
  const command = ["env", `DOCKER_API_VERSION=${version}`, CLI, "-H", `unix://${api.socketPath}`, ...line.split(" ")];
  const { code, stderr, stdout } = await runProgram(command, { input });
  assert.equal(code, 0, `${line}: ${stderr}`);
  return stdout.trim();
}

test("everyday commands print the same with API 1.52 as with 1.51", { skip }, async () => {
  assert.equal(await docker("version -f {{.Client.APIVersion}}"), "1.52");
  await docker("network create --ipv6 --subnet 172.16.7.0/24 own");
  await docker(`run -d --name up --network own -p 80 -v used:/data ${IMAGE} sleep 600`);
  await docker(`run --name done ${IMAGE} cp /etc/hosts /copy`);
  await docker("exec up cp /etc/hosts /data");
  await docker("volume create unused");
  for (const line of [
    "ps -a --format {{.Names}},{{.Ports}},{{.State}},{{.Size}}",
    "images",
    "network ls",
    "inspect -f {{.NetworkSettings.Networks.own.IPAddress}},{{.Config.Cmd}} up",
    `image inspect -f {{.Config.Env}},{{.Size}} ${IMAGE}`,
    "system df --format {{.Type}},{{.TotalCount}},{{.Active}},{{.Size}}",
    "system df -v --format {{.Images|len}},{{.Containers|len}},{{.Volumes|len}}",
    `events --since 1 --until ${Date.now() / 1_000}`,
    "stats --no-stream --format {{.Name}},{{.PIDs}}",
    "info -f {{.Containers}}",
  ]) {
    const output = await docker(line);
    assert.notEqual(output, "", line);
    assert.equal(output, await docker(line, { version: "1.51" }), line);
  }
  assert.match(await docker("network inspect own"), /"IPsInUse": 4,\s+"DynamicIPsAvailable": 252/);
  assert.doesNotMatch(await docker("inspect up"), /HairpinMode/);
  assert.match((await api.call("GET /containers/up/json")).text, /HairpinMode/);
});

test("a service's swap settings reach its container, and survive other updates", { skip }, async () => {
  const swap = "--limit-memory 64m --memory-swap 32m --memory-swappiness 7";
  await docker(`service create -q --no-resolve-image --name swap --stop-grace-period 1ms ${swap} ${IMAGE} sleep 600`);
  const container = await docker("ps -q -f name=swap");
  assert.equal(
    await docker(`inspect -f {{.HostConfig.MemorySwap}},{{.HostConfig.MemorySwappiness}} ${container}`),
    `${96 * MIB},7`,
  );
  // This CLI accepts --memory-swap in an update, but does not send it.
  for (const flags of ["--limit-memory 80m", "--label-add a=b"]) {
    await docker(`service update -d ${flags} swap`);
    assert.partialDeepStrictEqual(await api.ok("GET /services/swap"), {
      Spec: { TaskTemplate: { Resources: { SwapBytes: 32 * MIB, MemorySwappiness: 7 } } },
    });
  }
  await docker(`service create -d --no-resolve-image --replicas 0 --name plain --limit-memory 64m ${IMAGE}`);
  await docker("service update -d --limit-memory 80m plain");
  assert.doesNotMatch((await api.call("GET /services/plain")).text, /Swap/);
});

test("a stack deploys, and a second deploy replaces no task", { skip }, async () => {
  const input = JSON.stringify({ services: { web: { image: IMAGE, command: "sleep 600", stop_grace_period: "1ms" } } });
  const deploy = async (): Promise<string> => {
    await docker("stack deploy --detach=false --resolve-image never -c - shop", { input });
    return docker("stack ps -q shop");
  };
  assert.equal(await deploy(), await deploy());
  assert.match(await docker("stack services shop"), /shop_web +replicated +1\/1/);
  assert.match(await docker("network inspect shop_default"), /"IPsInUse": 5,/);
  await docker("stack rm shop");
});
