// The same operation through the CLI and through Docker's API stores the same result, or is rejected with the same message.

import assert from "node:assert/strict";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { DEMO } from "./support/network-probes.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "parity", workers: 0 });
const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);

type Fields = Record<string, unknown>;
type Operation = readonly [command: string, target: string, body?: object];

/** Each returns the daemon's error message, or "" on success. */
const FRONT_ENDS: Record<string, (operation: Operation) => Promise<string>> = {
  cli: async ([command]) => {
    const { code, stderr } = await lab.tsswarm("m1", command.split(" "));
    return code === 0 ? "" : stderr.replace(/^Error response from daemon: /, "").trim() || `exit ${code}`;
  },
  api: async ([, target, body]) => {
    const { status, text } = await api.call(target, body);
    return status < 400 ? "" : (JSON.parse(text) as { message: string }).message;
  },
};

const SCOPES = [
  { flags: "--scope local", Driver: "bridge", Scope: "local" },
  { flags: "-d overlay", Driver: "overlay", Scope: "swarm" },
] as const;

function createNetwork({ Driver, flags }: (typeof SCOPES)[number], Name: string): Operation {
  return [`network create ${flags} ${Name}`, "POST /networks/create", { Name, Driver }];
}

function removeNetwork(ref: string): Operation {
  return [`network rm ${ref}`, `DELETE /networks/${ref}`];
}

async function names(kind: "networks" | "volumes"): Promise<string[]> {
  const listed =
    kind === "networks"
      ? await api.ok<{ Name: string }[]>(`GET /networks?${filtersQuery({ type: ["custom"] })}`)
      : (await api.ok<{ Volumes: { Name: string }[] }>("GET /volumes")).Volumes;
  return listed.map(({ Name }) => Name).sort();
}

/** Creates an object through each front end in turn, and returns what both stored, apart from the fields in `unique`. */
async function storedByBoth(create: Operation, path: string, unique: readonly string[]): Promise<Fields> {
  const stored: Fields[] = [];
  for (const [name, run] of Object.entries(FRONT_ENDS)) {
    assert.equal(await run(create), "", name);
    const fields = await api.ok<Fields>(`GET ${path}`);
    stored.push(Object.fromEntries(Object.entries(fields).filter(([key]) => !unique.includes(key))));
    await api.ok(`DELETE ${path}`);
  }
  assert.deepEqual(stored[0], stored[1]);
  return stored[0] ?? {};
}

async function rejectedByBoth(operation: Operation, message: RegExp): Promise<void> {
  const messages = await Promise.all(Object.values(FRONT_ENDS).map((run) => run(operation)));
  assert.equal(messages[0], messages[1]);
  assert.match(messages[0] ?? "", message);
}

for (const scope of SCOPES) {
  test(`a ${scope.Scope} network is stored the same way`, async () => {
    const flags = "--subnet 10.61.0.0/24 --gateway 10.61.0.9 --ip-range 10.61.0.128/25 --internal --label a=1";
    const Config = [{ Subnet: "10.61.0.0/24", Gateway: "10.61.0.9", IPRange: "10.61.0.128/25" }];
    const body = { Name: "n", Driver: scope.Driver, Internal: true, Labels: { a: "1" }, IPAM: { Config } };
    const create: Operation = [`network create ${scope.flags} ${flags} n`, "POST /networks/create", body];
    // The options of an overlay network hold its VXLAN ID.
    const { IPAM, Internal, Labels, Scope } = await storedByBoth(create, "/networks/n", ["Id", "Created", "Options"]);
    assert.deepEqual([(IPAM as Fields)["Config"], Internal, Labels, Scope], [Config, true, { a: "1" }, scope.Scope]);
  });

  test(`a ${scope.Scope} network returns its IPAM options, which have no effect`, async () => {
    const body = { Name: "n", Driver: scope.Driver, IPAM: { Options: { a: "1" } } };
    const create: Operation = [`network create ${scope.flags} --ipam-opt a=1 n`, "POST /networks/create", body];
    const { IPAM } = await storedByBoth(create, "/networks/n", ["Id", "Created", "Options"]);
    assert.deepEqual((IPAM as Fields)["Options"], { a: "1" });
    assert.match((await api.ok<{ Warning: string }>("POST /networks/create", body)).Warning, /^IPAM options have no/);
    assert.equal((await api.ok<{ IPAM: Fields }>("GET /networks/n?tsswarm-form=1")).IPAM["Options"], null);
    await api.ok("DELETE /networks/n");
  });

  test(`the name of a ${scope.Scope} network is rejected in both scopes`, async () => {
    await api.ok("POST /networks/create", { Name: "twice", Driver: scope.Driver });
    for (const second of SCOPES)
      await rejectedByBoth(createNetwork(second, "twice"), /^network with name twice already exists$/);
    assert.deepEqual(await names("networks"), ["twice"]);
    await api.ok("DELETE /networks/twice");
  });

  test(`a ${scope.Scope} network is removed by a short ID prefix`, async () => {
    for (const [name, run] of Object.entries(FRONT_ENDS)) {
      const { Id } = await api.ok<{ Id: string }>("POST /networks/create", { Name: "n", Driver: scope.Driver });
      assert.deepEqual([await run(removeNetwork(Id.slice(0, 8))), await names("networks")], ["", []], name);
    }
  });
}

test("a cluster network's ID beats a local network's name in connect and disconnect", async () => {
  const create = async (body: object): Promise<string> =>
    (await api.ok<{ Id: string }>("POST /networks/create", body)).Id;
  const shared = await create({ Name: "front", Driver: "overlay", Attachable: true });
  const local = await create({ Name: shared, Driver: "bridge" });
  await api.ok("POST /containers/create?name=both", { Image: DEMO, HostConfig: { NetworkMode: local } });
  const after = async (action: string): Promise<readonly string[]> => {
    await api.ok(`POST /networks/${shared}/${action}`, { Container: "both" });
    const { NetworkSettings } = await api.ok<{ NetworkSettings: { Networks: Fields } }>("GET /containers/both/json");
    return Object.keys(NetworkSettings.Networks)
      .map((name) => (name === shared ? "local" : name))
      .sort();
  };
  assert.deepEqual(await after("connect"), ["front", "local"]);
  assert.deepEqual(await after("disconnect"), ["local"]);
  await api.ok("DELETE /containers/both");
  for (const id of [local, shared]) await api.ok(`DELETE /networks/${id}`);
});

test("missing and predefined networks are not removed", async () => {
  await rejectedByBoth(removeNetwork("absent"), /^network absent not found$/);
  for (const name of ["bridge", "host", "ingress"]) await rejectedByBoth(removeNetwork(name), /pre-defined network/);
});

test("a network is not removed while a service uses it, but right after the service is removed", async () => {
  for (const [name, run] of Object.entries(FRONT_ENDS)) {
    await api.ok("POST /networks/create", { Name: "used", Driver: "overlay" });
    await lab.run("service", "create", "-d", "--name", name, "--network", "used", DEMO);
    await lab.untilRunning(name, 1);
    await rejectedByBoth(removeNetwork("used"), /^network used is in use by service /);
    await api.ok(`DELETE /services/${name}`);
    assert.deepEqual([await run(removeNetwork("used")), await names("networks")], ["", []], name);
  }
});

test("a prune with two labels removes only the networks and volumes that have both", async () => {
  const label = ["team=a", "env=test"];
  const flags = label.map((each) => `--filter label=${each}`).join(" ");
  const prunes: readonly Operation[] = [
    [`network prune -f ${flags}`, `POST /networks/prune?${filtersQuery({ label })}`],
    [`volume prune -af ${flags}`, `POST /volumes/prune?${filtersQuery({ label, all: ["true"] })}`],
  ];
  for (const [name, run] of Object.entries(FRONT_ENDS)) {
    for (const env of ["test", "prod"]) {
      const Labels = { team: "a", env };
      await api.ok("POST /volumes/create", { Name: env, Labels });
      for (const { Driver } of SCOPES)
        await api.ok("POST /networks/create", { Name: `${Driver}-${env}`, Driver, Labels });
    }
    for (const prune of prunes) assert.equal(await run(prune), "", name);
    const kept = ["bridge-prod", "overlay-prod"];
    assert.deepEqual([await names("networks"), await names("volumes")], [kept, ["prod"]], name);
    assert.equal(await lab.run("network", "ls", "-f", "type=custom", "--format", "{{.Name}}"), `${kept.join("\n")}\n`);
    await api.ok("POST /networks/prune");
    await api.ok("DELETE /volumes/prod");
  }
});

test("volumes are stored and rejected the same way", async () => {
  const DriverOpts = { type: "tmpfs", device: "tmpfs" };
  const create: Operation = [
    "volume create --label a=1 -o type=tmpfs -o device=tmpfs data",
    "POST /volumes/create",
    { Name: "data", Labels: { a: "1" }, DriverOpts },
  ];
  const { Labels, Options } = await storedByBoth(create, "/volumes/data", ["CreatedAt"]);
  assert.deepEqual([Labels, Options], [{ a: "1" }, DriverOpts]);
  await rejectedByBoth(["volume create a/b", "POST /volumes/create", { Name: "a/b" }], /a\/b/);
  await rejectedByBoth(["volume create -d nfs data", "POST /volumes/create", { Name: "data", Driver: "nfs" }], /nfs/);
  await api.ok("POST /containers/create?name=user", { Image: DEMO, HostConfig: { Binds: ["held:/data"] } });
  await rejectedByBoth(["volume rm held", "DELETE /volumes/held"], /in use/);
  assert.deepEqual(await names("volumes"), ["held"]);
});

test("info has every field of Docker's API with the same value", async () => {
  const leaves = (value: unknown, path = ""): [string, unknown][] =>
    typeof value === "object" && value !== null
      ? Object.entries(value).flatMap(([key, each]) => leaves(each, `${path}.${key}`))
      : [[path, value]];
  const printed = new Map(leaves(JSON.parse(await lab.run("info", "--format", "json"))));
  const served = leaves(await api.ok("GET /info"));
  const changing = [".SystemTime", ".NFd"];
  assert.deepEqual(
    served
      .filter(([path, value]) => (changing.includes(path) ? !printed.has(path) : printed.get(path) !== value))
      .map(([path]) => path)
      .sort(),
    [],
  );
  assert.equal(printed.get(".RootDir"), printed.get(".DockerRootDir"));
  assert.equal(printed.get(".Swarm.Raft.0.Leader"), true);
  assert.equal(printed.get(".Swarm.Cluster.Spec.Orchestration.NodePruneAfter"), 0);
});
