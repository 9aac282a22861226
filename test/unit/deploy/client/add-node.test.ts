// Tests `addNode` as a script calls it, with a stand-in for ssh and the host. The command's tests cover each failure.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { NetworkDoctorResponse } from "../../../../proto/gen/control.ts";
import { type CreateJoinTokenRequest, CreateJoinTokenResponse } from "../../../../proto/gen/join-tokens.ts";
import { InfoResponse } from "../../../../proto/gen/local.ts";
import { Node, NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { FakeSshHost } from "../../../support/cli/fake-ssh-host.ts";
import { scriptedConnection } from "../../../support/cli/scripted-connection.ts";

async function stage(t: TestContext) {
  const host = new FakeSshHost(t);
  const [tokens, revoked, warnings]: [CreateJoinTokenRequest[], string[], string[]] = [[], [], []];
  const node = Node.create({ id: "node2", description: { hostname: "w1" }, status: { state: NodeStatus_State.READY } });
  const info = InfoResponse.create({ isManager: true, clusterId: "cluster1", advertiseAddr: "10.0.0.1:2377" });
  const paths = { id: "node2", from: 1, fromOpen: 1, to: 1, toOpen: 1 };
  const control = {
    createJoinToken: (request: CreateJoinTokenRequest) =>
      Promise.resolve(
        CreateJoinTokenResponse.create({ token: "SWMTKN-1-secret", stored: { id: `token${tokens.push(request)}` } }),
      ),
    revokeJoinToken: ({ ref }: { ref: string }) => {
      revoked.push(ref);
      return Promise.resolve({ id: ref });
    },
    getNode: () => Promise.resolve(node),
    networkDoctor: () => Promise.resolve(NetworkDoctorResponse.create({ nodes: [{ id: "node1" }, paths] })),
  };
  const options = { env: host.env, onWarning: (text: string) => void warnings.push(text) };
  const cluster = await scriptedConnection(t, { local: { info: () => Promise.resolve(info) }, control }, options);
  return { cluster, host, revoked, tokens, warnings };
}

test("addNode reports its steps as data, returns the node, and changes nothing when repeated", async (t) => {
  const { cluster, host, tokens, warnings } = await stage(t);
  const request = { host: "root@h", package: host.deb() };
  const events: string[] = [];
  const added = await cluster.addNode(
    { ...request, labels: { zone: "a" }, availability: NodeSpec_Availability.DRAIN },
    { onProgress: (event) => events.push(event.kind === "step" ? event.step : `(${event.kind})`) },
  );
  assert.deepEqual(added, { nodeId: "node2", name: "w1", role: NodeRole.WORKER, notes: [] });
  assert.equal(
    events.join(" "),
    "cluster inspect token upload (uploading) install start doctor (warning) join (joined) ready network",
  );
  assert.deepEqual(tokens[0]?.labels, { zone: "a" });
  assert.ok(host.lines("join").includes("--availability=drain"));

  assert.deepEqual(await cluster.addNode(request), added);
  assert.deepEqual(host.lines("changes"), ["install", "start", "join"]);
  assert.deepEqual(warnings, ["WARNING: egress: the kernel has no egress hook"]);
});

test("aborting addNode revokes its token", async (t) => {
  const { cluster, host, revoked } = await stage(t);
  const stop = new AbortController();
  const adding = cluster.addNode(
    { host: "h", package: host.deb() },
    { signal: stop.signal, onProgress: (event) => event.kind === "uploading" && stop.abort() },
  );
  await assert.rejects(adding, { code: "Cancelled" });
  assert.deepEqual([revoked, host.lines("changes")], [["token1"], []]);
});

test("addNode rejects an invalid setting before it connects to the host", async (t) => {
  const { cluster, host } = await stage(t);
  for (const setting of [{ listenAddr: "eth 0" }, { role: "manager" }, { availability: 9 }])
    await assert.rejects(cluster.addNode({ host: "h", ...setting }), {
      code: "InvalidArgument",
      message: new RegExp(`^invalid ${Object.keys(setting)[0]} `),
    });
  assert.equal(host.has("ssh-arguments"), false);
});
