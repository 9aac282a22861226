// Lets a test file start real servers with testcontainers on a tsswarm daemon. The test process moves into its own
// network namespace on the lab's switch, so it reaches only published ports.

import { execFileSync } from "node:child_process";
import { labNodePaths, switchNamespace } from "../../../deploy/lab/lab.ts";
import { ApiClient } from "../../support/servers/api-client.ts";
import { type StandaloneNode, openStandaloneNode } from "./standalone-node.ts";
import { type TestLabOptions, openTestLab } from "./test-lab.ts";

const MOVED = "TSSWARM_TEST_MOVED";
const ADDRESS = "10.77.0.2/24";

/**
 * Call this first in a test file, because it re-executes the process. The containers run on m1, clustered or
 * standalone.
 */
export async function openTestcontainers(
  name: string,
  cluster?: Omit<TestLabOptions, "name">,
): Promise<StandaloneNode> {
  if (process.env[MOVED] !== String(process.pid)) {
    const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
    process.execve?.("/usr/bin/unshare", ["unshare", "--net", ...again], {
      ...process.env,
      [MOVED]: String(process.pid),
    });
    throw new Error("this Node cannot replace its process");
  }
  const lab = cluster === undefined ? (await openStandaloneNode(name)).lab : await openTestLab({ name, ...cluster });
  const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  const hub = switchNamespace(lab.lab.name);
  for (const line of [
    `link add eth0 up type veth peer name tests netns ${hub}`,
    `-n ${hub} link set tests master br0 up`,
    `addr add ${ADDRESS} dev eth0`,
    "link set lo up",
  ])
    execFileSync("ip", line.split(" "));
  // testcontainers prefers a daemon named by a file in the home directory, and falls back to Docker's own if this call
  // fails.
  await api.ok("GET /info");
  delete process.env["DOCKER_TLS_VERIFY"];
  delete process.env["DOCKER_CERT_PATH"];
  Object.assign(process.env, {
    HOME: lab.scratch,
    DOCKER_HOST: `unix://${api.socketPath}`,
    TESTCONTAINERS_HOST_OVERRIDE: lab.address("m1"),
    // The lab's teardown removes everything.
    TESTCONTAINERS_RYUK_DISABLED: "true",
  });
  return { api, lab };
}
