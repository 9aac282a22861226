// Tests `node add` with a stand-in for ssh and the host, and a scripted manager.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { DoctorFinding_Severity, NetworkDoctorResponse } from "../../../../../proto/gen/control.ts";
import { type CreateJoinTokenRequest, CreateJoinTokenResponse } from "../../../../../proto/gen/join-tokens.ts";
import { InfoResponse, VersionResponse } from "../../../../../proto/gen/local.ts";
import { Node, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec } from "../../../../../proto/gen/specs.ts";
import { FakeSshHost } from "../../../../support/cli/fake-ssh-host.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";

const SECRET = "SWMTKN-1-secret";
const READY = /^Node w1 \(node2\) is ready as a worker\.$/m;
const MEMBER = '{"LocalNodeState":"active","NodeID":"node2","Cluster":{"ID":"cluster1"}}';
const EVERYTHING = ["install", "start", "join"];

interface Stage {
  readonly host: FakeSshHost;
  readonly cluster: { spec: NodeSpec; readonly tokens: CreateJoinTokenRequest[]; readonly revoked: string[] };
  readonly add: (words: readonly string[], signal?: AbortSignal) => Promise<CommandOutcome>;
}

/** The manager's faults are files on the host too. */
function stage(t: TestContext): Stage {
  const host = new FakeSshHost(t);
  const cluster: Stage["cluster"] = { spec: NodeSpec.create(), tokens: [], revoked: [] };
  const fault = (name: string): boolean => host.has(`fault/${name}`);
  const node = (): Node =>
    Node.create({
      id: "node2",
      spec: cluster.spec,
      description: { hostname: "w1" },
      status: { state: fault("ready") ? NodeStatus_State.DOWN : NodeStatus_State.READY },
    });
  const problem = (id: string, text: string) => ({ severity: DoctorFinding_Severity.PROBLEM, nodeIds: [id], text });
  const setup: CommandSetup = {
    env: host.env,
    local: {
      version: () => Promise.resolve(VersionResponse.create({ version: "0.4.0" })),
      info: () =>
        Promise.resolve(
          InfoResponse.create({ isManager: !fault("manager"), clusterId: "cluster1", advertiseAddr: "10.0.0.1:2377" }),
        ),
    },
    control: {
      createJoinToken: (request) => {
        if (fault("token")) return Promise.reject(new SwarmError("PermissionDenied", "user ci is not an admin"));
        const id = `token${cluster.tokens.push(request)}`;
        cluster.spec = NodeSpec.create({ role: request.role, labels: request.labels });
        return Promise.resolve(CreateJoinTokenResponse.create({ token: SECRET, stored: { id } }));
      },
      revokeJoinToken: ({ ref }, { signal }) => {
        signal.throwIfAborted();
        const isLost = fault("revoke") || fault("revoke-once");
        host.remove("fault/revoke-once");
        if (isLost) return Promise.reject(new SwarmError("Unavailable", "the connection was lost"));
        cluster.revoked.push(ref);
        return Promise.resolve({ id: ref });
      },
      getNode: () =>
        fault("removed") ? Promise.reject(new SwarmError("NotFound", "no such node")) : Promise.resolve(node()),
      updateNode: ({ spec }) => {
        cluster.spec = NodeSpec.create(spec);
        return Promise.resolve(node());
      },
      networkDoctor: () => {
        const paths = fault("untested") ? {} : { from: 1, fromOpen: 1, to: 1, toOpen: 1 };
        const findings = [
          ...(fault("network") ? [problem("node2", "allow UDP port 4789")] : []),
          ...(fault("other-node") ? [problem("node3", "node w2 is down")] : []),
        ];
        return Promise.resolve(
          NetworkDoctorResponse.create({ nodes: [{ id: "node1" }, { id: "node2", ...paths }], findings }),
        );
      },
    },
  };
  const add: Stage["add"] = async (words, signal) => {
    const result = await runCommand(["node", "add", "--timeout", "1ms", ...words], {
      ...setup,
      ...(signal && { signal }),
    });
    assert.doesNotMatch([result.out, result.err, ...host.lines("ssh-arguments")].join("\n"), /secret/);
    assert.equal(result.code === 0, / is ready as /.test(result.out), result.out + result.err);
    return result;
  };
  return { host, cluster, add };
}

for (const format of ["deb", "rpm", "archive"] as const)
  test(`node add installs the ${format} and joins, and a repeat changes nothing`, async (t) => {
    const { add, cluster, host } = stage(t);
    const words = ["root@h", "--package", host[format](), "--label", "zone=a b", "--advertise-addr", "[fd00::2]"];
    const first = await add([...words, "--availability", "drain"]);
    assert.match(first.out, READY, first.err);
    assert.deepEqual(
      first.out.match(/^\w+ing/gm),
      "Checking Checking Creating Uploading Installing Starting Running Joining Waiting Checking".split(" "),
    );
    assert.equal(first.err, "WARNING: egress: the kernel has no egress hook\n");
    assert.deepEqual(host.lines("join"), [
      SECRET,
      "swarm",
      "join",
      "--token-file",
      "-",
      "--advertise-addr=[fd00::2]",
      "--availability=drain",
      "10.0.0.1:2377",
    ]);
    assert.equal(host.has("var/cache/tsswarm-node-add"), false);

    const second = await add(words);
    assert.match(second.out, /tsswarm 0\.4\.0(-1)? is already installed\n {2}Already in this cluster as node node2\n/);
    assert.match(second.out, READY);
    assert.match(second.err, /the node keeps its addresses/);
    assert.deepEqual(host.lines("changes"), EVERYTHING);
    assert.deepEqual(cluster.tokens, [
      { role: NodeRole.WORKER, usesMax: 1, lifetimeMs: 5_400_000, labels: { zone: "a b" } },
    ]);
    assert.deepEqual(cluster.revoked, []);
  });

/** The fault, the error, whether the token must be revoked, and the host's changes over both runs. */
const FAILURES: readonly (readonly [string, RegExp, boolean, readonly string[]])[] = [
  ["manager", /"Checking the cluster" failed: this node is not a manager/, false, EVERYTHING],
  ["connect", /"Checking the host" failed: ssh failed: .*Connection refused\nTo fix it/, false, EVERYTHING],
  ["sudo", /"Checking the host" failed: .*a password is required\nTo fix it, log in as root/, false, EVERYTHING],
  ["token", /"Creating a join token" failed: user ci is not an admin/, false, EVERYTHING],
  ["truncate", /"Uploading the package" failed: the checksum .* is wrong/, true, EVERYTHING],
  ["install", /"Installing the package" failed: .*No space left/s, true, ["install", ...EVERYTHING]],
  ["start", /"Starting the daemon" failed: Job .*journalctl/s, true, ["install", "start", "start", "join"]],
  ["doctor", /"Running doctor" failed: .*\ncgroups: mount the cgroup file system\nWARNING: egress: /, true, EVERYTHING],
  ["join", /"Joining the cluster" failed: .*\[token\]\n.*10\.0\.0\.1:2377/, true, EVERYTHING],
  ["disconnect", /"Joining the cluster" failed: ssh failed/, true, EVERYTHING],
  ["ready", /"Waiting for the node" failed: node node2 is not ready after 1ms/, false, EVERYTHING],
  ["network", /"Checking the network" failed: .*\nallow UDP port 4789/, false, EVERYTHING],
  ["untested", /"Checking the network" failed: .*\n.*could not be confirmed/, false, EVERYTHING],
];

for (const [fault, error, isRevoked, changes] of FAILURES)
  for (const format of fault === "install" ? (["deb", "rpm", "archive"] as const) : (["deb"] as const))
    test(`node add reports the fault "${fault}" with the ${format}, and a repeat finishes`, async (t) => {
      const { add, cluster, host } = stage(t);
      const words = ["ssh://admin@h:2222", "--package", host[format]()];
      host.write("unprivileged");
      host.write(`fault/${fault}`);
      assert.match((await add(words)).err, error);
      assert.deepEqual(cluster.revoked, isRevoked ? ["token1"] : []);
      assert.equal(host.has("var/cache/tsswarm-node-add"), false);
      host.remove("fault");
      const again = await add(words);
      assert.match(again.out, READY, again.err);
      assert.deepEqual(host.lines("changes"), changes);
    });

for (const change of EVERYTHING)
  test(`after Ctrl-C during the ${change}, the token is revoked, and a repeat waits for the host and continues`, async (t) => {
    const { add, cluster, host } = stage(t);
    const words = ["root@h", "--package", host.deb()];
    host.write(`fault/stall-${change}`);
    const interrupt = new AbortController();
    const first = add(words, interrupt.signal);
    while (!host.has("resume")) await setTimeout(5, undefined, { signal: t.signal });
    interrupt.abort(new SwarmError("Cancelled", "interrupted"));
    assert.match((await first).err, /^interrupted$/m);
    assert.deepEqual(cluster.revoked, ["token1"]);
    host.remove("fault");
    const calls = host.lines("ssh-arguments").length;
    const second = add(words);
    while (host.lines("ssh-arguments").length === calls) await setTimeout(5, undefined, { signal: t.signal });
    await writeFile(join(host.root, "resume"), "\n");
    assert.match((await second).out, READY);
    assert.deepEqual(host.lines("changes"), EVERYTHING);
  });

test("node add keeps another build of the same version, and warns about it", async (t) => {
  const { add, host } = stage(t);
  host.preinstall("0.4.0-9");
  const { err, out } = await add(["h", "--package", host.deb({ version: "0.4.0-10" })]);
  assert.match(out, READY, err);
  assert.match(err, /the host keeps its build; to replace it with 0\.4\.0-10/);
  assert.match((await add(["h", "--package", host.archive()])).out, READY);
  assert.deepEqual(host.lines("changes"), ["start", "join"]);
});

/** Each function prepares the host and returns the flags. */
const REJECTED: readonly (readonly [string, RegExp, (host: FakeSshHost) => readonly string[]])[] = [
  ["no package", /not installed; specify .* --package/, () => []],
  ["a missing file", /invalid package ".*absent": ENOENT/, ({ root }) => ["--package", join(root, "absent")]],
  ["a directory", /invalid package .*: expected tsswarm_/, ({ root }) => ["--package", root]],
  ["another package", /invalid package/, (host) => ["--package", host.deb({ name: "tsswarm-docker" })]],
  [
    "another architecture's deb",
    /is for arm64, and the host is amd64/,
    (host) => ["--package", host.deb({ architecture: "arm64" })],
  ],
  [
    "another architecture's archive",
    /is for arm64, and the host is amd64/,
    (host) => ["--package", host.archive({ cpu: "arm64" })],
  ],
  [
    "another architecture's rpm",
    /is for arm64, and the host is amd64/,
    (host) => ["--package", host.rpm({ architecture: "aarch64" })],
  ],
  ["another rpm", /invalid package/, (host) => ["--package", host.rpm({ name: "tsswarm-docker" })]],
  [
    "a truncated rpm",
    /invalid package/,
    (host) => ["--package", host.write("short", Buffer.from("edabeedb03", "hex"))],
  ],
  [
    "an rpm for a host without dnf",
    /has no dnf; specify the \.deb file/,
    (host) => {
      host.remove("tools/dnf");
      return ["--package", host.rpm()];
    },
  ],
  [
    "an old package",
    /runs tsswarm 0\.3\.0, and .* works only with/,
    (host) => ["--package", host.deb({ version: "0.3.0" })],
  ],
  ["an address with shell syntax", /must be an IP address or an interface/, () => ["--advertise-addr", "eth0; true"]],
  ["a label without a key", /"--label" flag: the key is empty/, () => ["--label", "=a"]],
  [
    "a deb for a host without dpkg",
    /has no dpkg; specify the \.rpm file/,
    (host) => {
      host.remove("tools/dpkg");
      return ["--package", host.deb()];
    },
  ],
  [
    "another installed version",
    /0\.5\.0 is installed, and the package is 0\.4\.0/,
    (host) => {
      host.preinstall("0.5.0");
      return ["--package", host.deb()];
    },
  ],
  [
    "an unfinished installation of the other format",
    /from the Debian package is unfinished/,
    (host) => {
      host.write("dpkg-status", "unpacked 0.4.0");
      return ["--package", host.archive()];
    },
  ],
  [
    "a node of another cluster",
    /belongs to another cluster \(other\)/,
    (host) => {
      host.preinstall("0.4.0");
      host.write("running");
      host.write("swarm", MEMBER.replace("cluster1", "other"));
      return [];
    },
  ],
  [
    "an uninstalled node of another cluster",
    /belongs to another cluster \(other\)/,
    (host) => {
      host.write("var/lib/tsswarm/node/cert.pem");
      host.write("var/lib/tsswarm/node/node.json", JSON.stringify({ nodeId: "n", clusterId: "other" }, null, 2));
      return ["--package", host.deb()];
    },
  ],
  [
    "damaged cluster state",
    /cannot be used \(invalid node identity\)/,
    (host) => {
      host.preinstall("0.4.0");
      host.write("running");
      host.write("swarm", '{"LocalNodeState":"error","NodeID":"","Error":"invalid node identity"}');
      return [];
    },
  ],
];

for (const [name, error, prepare] of REJECTED)
  test(`node add rejects ${name} before anything changes`, async (t) => {
    const { add, cluster, host } = stage(t);
    assert.match((await add(["root@h", ...prepare(host)])).err, error);
    assert.deepEqual([host.lines("changes"), cluster.tokens, host.has("var/cache")], [[], [], false]);
  });

test("node add needs no package for a host that has tsswarm", async (t) => {
  const { add, host } = stage(t);
  host.preinstall("0.4.1");
  assert.match((await add(["h"])).out, READY);
  assert.deepEqual(host.lines("changes"), ["start", "join"]);
});

test("a member gets new labels, but no other role or availability, and a removed one is told to leave", async (t) => {
  const { add, cluster, host } = stage(t);
  host.preinstall("0.3.0");
  host.write("running");
  host.write("swarm", MEMBER);
  cluster.spec = NodeSpec.create({ labels: { disk: "ssd" } });
  const other = await add(["h", "--role", "manager", "--availability", "drain", "--label", "a=b"]);
  assert.match(other.err, /run "tsswarm node update --role manager --availability drain node2"/);
  assert.match((await add(["h", "--role", "worker", "--label", "zone=a"])).out, READY);
  assert.deepEqual(cluster.spec, NodeSpec.create({ labels: { disk: "ssd", zone: "a" } }));
  host.write("fault/removed");
  assert.match((await add(["h"])).err, /was removed from this cluster; run "tsswarm swarm leave --force"/);
  assert.deepEqual([host.lines("changes"), cluster.tokens], [[], []]);
});

test("a manager is not ready until the other managers reach it", async (t) => {
  const { add, cluster, host } = stage(t);
  assert.match((await add(["h", "--package", host.deb(), "--role", "manager"])).err, /other managers cannot reach it/);
  assert.equal(cluster.tokens[0]?.role, NodeRole.MANAGER);
});

test("node add waits for dpkg's lock, and only warns about other nodes' network problems", async (t) => {
  const { add, host } = stage(t);
  host.write("fault/dpkg-lock");
  host.write("fault/other-node");
  const { err, out } = await add(["h", "--package", host.deb()]);
  assert.match(out, READY);
  assert.match(err, /^WARNING: node w2 is down$/m);
});

test("revocation survives a lost connection, and a token that cannot be revoked is named by its ID", async (t) => {
  const { add, cluster, host } = stage(t);
  host.write("fault/join");
  host.write("fault/revoke-once");
  await add(["h", "--package", host.deb()]);
  assert.deepEqual(cluster.revoked, ["token1"]);
  host.write("fault/revoke");
  assert.match((await add(["h", "--package", host.deb()])).err, /run "tsswarm swarm token revoke token2"/);
});

test("a host that looks like an ssh option or has a password is rejected without being repeated", async (t) => {
  const { add, host } = stage(t);
  for (const destination of ["ssh://-v", "root:secret@h", "a b", "tcp://h:22"])
    assert.match((await add([destination])).err, /^invalid host: use /);
  assert.equal(host.has("ssh-arguments"), false);
});

test("a missing ssh is reported", async (t) => {
  const { add, host } = stage(t);
  host.remove("tools/ssh");
  assert.match((await add(["h"])).err, /cannot run ssh.*install an OpenSSH client/s);
});
