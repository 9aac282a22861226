// Compares the status codes with which dockerd and tsswarmd answer bad requests.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BAD_REQUESTS, IMAGE, SERVICE } from "./support/bad-requests.ts";
import { openDaemons } from "./support/differential.ts";

const { docker, tsswarm } = await openDaemons("status");

for (const api of [docker, tsswarm]) {
  const HostConfig = { NetworkMode: "one", Binds: ["one:/one"], CpuQuota: 50_000, Memory: 2 ** 26 };
  await api.ok("POST /networks/create", { Name: "one", IPAM: { Config: [{ Subnet: "172.16.7.0/24" }] } });
  await api.ok("POST /containers/create?name=up", { Image: IMAGE, Cmd: ["sleep", "600"], HostConfig });
  await api.ok("POST /containers/create?name=idle", { Image: IMAGE });
  await api.ok("POST /containers/up/start");
  await api.ok("POST /services/create", { ...SERVICE, Name: "one" });
  for (const kind of ["secrets", "configs"]) await api.ok(`POST /${kind}/create`, { Name: "one", Data: "YQ==" });
}

/** Intended differences, keyed by reason. tsswarm's status is first. */
const EXPECTED: Readonly<Record<string, RegExp>> = {
  "a client's mistake is not a server error": /^4\d\d, not 500/,
  "a container that could never start is not created": /^400, not 201: .*("IpcMode":"container:"|"Image":"")/,
  "a limit is not discarded, as Docker does if the kernel lacks it": /^400, not 201: .*"BlkioWeight"/,
  "options without effect are accepted": /^201, not 400: .*("BindOptions":\{\}|"mode":"odd")/,
  "older API versions may use newer features": /^201, not 400: POST \/v1.43\/containers\/create/,
  "the parameter that Docker has dropped still works": /^404, not 200: GET \/containers\/json\?before=/,
  "the default swap limit follows the memory limit": /^200, not 409: .*"Memory":1073741824/,
  "predefined names get the status that Docker uses outside a swarm": /^403, not 409: .*"Name":"(bridge|host)"/,
  "the managers do not know a node's local networks": /^404, not 403: POST \/services\/create .*"Target":"one"/,
};

test("bad requests get dockerd's status codes", async () => {
  const differences: string[] = [];
  for (const request of BAD_REQUESTS) {
    const [ours, theirs] = await Promise.all([tsswarm.call(...request), docker.call(...request)]);
    const line = `${ours.status}, not ${theirs.status}: ${request[0]} ${JSON.stringify(request.slice(1))}`;
    if (ours.status !== theirs.status && !Object.values(EXPECTED).some((pattern) => pattern.test(line)))
      differences.push([line, ...[ours, theirs].map(({ text }) => text.trim().slice(0, 200))].join("\n    "));
  }
  assert.ok(differences.length === 0, differences.join("\n"));
});
