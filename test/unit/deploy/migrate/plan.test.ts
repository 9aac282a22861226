// The pure rules of a migration: groups, the conversion of services, where data is, and the firewall's rules.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readFirewall } from "../../../../deploy/migrate/host/firewall.ts";
import { nodesOf } from "../../../../deploy/migrate/move/tsswarm-data.ts";
import { copiesOf } from "../../../../deploy/migrate/plan/copies.ts";
import { Findings } from "../../../../deploy/migrate/plan/findings.ts";
import { groupsOf } from "../../../../deploy/migrate/plan/groups.ts";
import { checkRules } from "../../../../deploy/migrate/plan/hosts.ts";
import { checkedOrder } from "../../../../deploy/migrate/plan/placement.ts";
import { planService } from "../../../../deploy/migrate/plan/service.ts";
import { CreateServiceRequest } from "../../../../proto/gen/control.ts";
import { Cluster, Node } from "../../../../proto/gen/objects.ts";
import { VolumePolicy } from "../../../../proto/gen/specs.ts";
import { VolumeCopy } from "../../../../proto/gen/volumes.ts";
import { normalizeCluster, normalizeNode } from "../../../../proto/model/objects.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";

type Task = ReturnType<typeof task>;
interface Options {
  Mounts?: object[];
  networks?: string[];
  EndpointSpec?: object;
}

const NETWORKS = ["proxy", "back", "host"].map((Name) => ({
  Id: `id-${Name}`,
  Name,
  Driver: Name === "host" ? Name : "overlay",
}));
const volume = (Source: string) => ({ Type: "volume", Source, Target: `/${Source}` });

function service(Name: string, { Mounts = [], networks = [], ...rest }: Options = {}) {
  const Labels = Name.includes("_") ? { "com.docker.stack.namespace": Name.split("_")[0] } : {};
  const Networks = networks.map((name) => ({ Target: `id-${name}` }));
  const TaskTemplate = { ContainerSpec: { Image: "app:1", Mounts }, Networks };
  return {
    ID: Name,
    Version: { Index: 1 },
    Spec: { Name, Labels, TaskTemplate, Mode: { Replicated: { Replicas: 1 } }, ...rest },
  };
}

function task(ServiceID: string, node: string, State = "running") {
  const DesiredState = State === "running" ? State : "shutdown";
  const Status = { State, ContainerStatus: { ContainerID: "c" } };
  return {
    ID: `${ServiceID}-${node}`,
    ServiceID,
    NodeID: `docker-${node}`,
    Slot: 1,
    CreatedAt: "2026-01-01",
    DesiredState,
    Status,
  };
}

/** Both hosts have the volumes `data` and `logs`. */
function swarmOf(tasks: Task[]) {
  const hosts = ["a", "b"].map((name) => ({
    name,
    node: normalizeNode(Node.create({ id: name })),
    dockerNode: { ID: `docker-${name}`, Spec: { Availability: "active" }, Description: {}, Status: {} },
    containers: [],
    volumes: ["data", "logs"].map((Name) => ({ Name, Driver: "local" })),
  }));
  return { hosts, tasks, networks: NETWORKS };
}

function plan(found: ReturnType<typeof service>, tasks = [task(found.ID, "b")], volumePolicy = "wait") {
  const findings = new Findings();
  return { ...planService({ swarm: swarmOf(tasks), cluster: { volumePolicy } }, found, findings), findings };
}

test("a limit that Docker ignores is an obstacle if the service needs that node", () => {
  const obstacles = (lacking: readonly string[], options: Options = {}): string => {
    const found = service("a_web", options);
    Object.assign(found.Spec.TaskTemplate, { Resources: { Limits: { MemoryBytes: 2 ** 28 } } });
    const [swarm, findings] = [swarmOf([task(found.ID, "b")]), new Findings()];
    for (const host of swarm.hosts.filter(({ name }) => lacking.includes(name)))
      host.node = { ...host.node, description: { ...host.node.description, limitSupport: { missing: ["memory"] } } };
    planService({ swarm, cluster: { volumePolicy: "wait" } }, found, findings);
    return [...findings.obstacles].join();
  };
  const obstacle = /a_web: it runs on b, which cannot enforce its memory limit: .*cgroup_enable=memory/;
  assert.match(obstacles(["a", "b"]), obstacle);
  assert.match(obstacles(["b"], { Mounts: [volume("data")] }), obstacle);
  assert.equal(obstacles(["b"]), "");
  assert.equal(obstacles(["a"], { Mounts: [volume("data")] }), "");
});

test("a log driver that tsswarm lacks is a loss", () => {
  const found = service("a_web");
  assert.deepEqual([...plan(found).findings.losses], []);
  Object.assign(found.Spec.TaskTemplate, { LogDriver: { Name: "gelf" } });
  assert.deepEqual([...plan(found).findings.losses], ["logging"]);
});

test("settings that never had an effect are losses, and the service moves without them", () => {
  const Ports = [80, 81].map((TargetPort) => ({ TargetPort, PublishedPort: TargetPort * 2 - 80, PublishMode: "host" }));
  const found = service("a_web", { networks: ["host"], EndpointSpec: { Ports } });
  const inert = { Healthcheck: { Test: ["curl", "localhost"] }, Hosts: ["db:10.0.0.7", "10.0.0.8 mail"] };
  Object.assign(found.Spec.TaskTemplate.ContainerSpec, inert);
  const { findings, spec } = plan(found);
  assert.deepEqual([...findings.losses], ["healthcheck", "extra_hosts", "ports"]);
  assert.match(
    [...findings.differences].join("\n"),
    /^a_web: the health check never runs.* add --ignore healthcheck$/m,
  );
  const { healthcheck, hosts } = spec.task.container;
  assert.deepEqual([healthcheck.test, hosts], [["NONE"], ["10.0.0.8 mail"]]);
  assert.deepEqual(
    spec.endpoint.ports.map(({ targetPort }) => targetPort),
    [80],
  );
});

test("stacks are grouped through networks and volumes, but not through the host's network", () => {
  const services = [
    service("a_web", { networks: ["proxy"] }),
    service("b_web", { networks: ["proxy", "host"] }),
    service("b_db", { Mounts: [volume("data")] }),
    service("backup", { Mounts: [volume("data")] }),
    service("c_agent", { networks: ["host", "back"] }),
  ];
  assert.deepEqual(
    groupsOf(services, NETWORKS).map(({ shared, stacks }) => [stacks, shared]),
    [
      [
        ["a", "b", "backup"],
        ["network proxy", "volume data"],
      ],
      [["c"], []],
    ],
  );
});

test("stacks that write to one host path move together, because the later one would be a second writer", () => {
  const stacksOn = (Source: string, ReadOnly = false) =>
    groupsOf(
      ["a_web", "b_web"].map((name) => service(name, { Mounts: [{ Type: "bind", Source, Target: "/x", ReadOnly }] })),
      NETWORKS,
    ).map(({ shared, stacks }) => [...stacks, ...shared].join());
  assert.deepEqual(stacksOn("/srv/media/"), ["a,b,host path /srv/media"]);
  assert.deepEqual(stacksOn("/srv/media", true), ["a", "b"]);
  assert.deepEqual(stacksOn("/var/run/docker.sock"), ["a", "b"]);
});

test("a service stops first if it writes data, also in Docker's directory, or is on the host's network", () => {
  const bind = (Source: string, ReadOnly = false) => ({ Mounts: [{ Type: "bind", Source, Target: "/x", ReadOnly }] });
  const stopsFirst = (options: Options) => plan(service("s_app", options)).stopsFirst;
  for (const options of [
    bind("/srv/db"),
    bind("/var/lib/docker/volumes/pg/_data"),
    bind("/var/lib/docker/pg"),
    { networks: ["host"] },
  ])
    assert.equal(stopsFirst(options), true, JSON.stringify(options));
  for (const options of [
    {},
    bind("/srv/db", true),
    bind("/var/run/docker.sock"),
    bind("/var/lib/docker/volumes"),
    bind("/var/lib/docker/containers"),
  ])
    assert.equal(stopsFirst(options), false, JSON.stringify(options));
});

test("ports that Docker chose keep their numbers", () => {
  const Ports = [
    { Protocol: "tcp", TargetPort: 80, PublishedPort: 8080 },
    { Protocol: "udp", TargetPort: 80 },
    { Protocol: "tcp", TargetPort: 80 },
  ];
  const Endpoint = { Ports: Ports.map((port, at) => ({ PublishedPort: 30_000 + at, ...port })) };
  const { spec } = plan({ ...service("s_web", { EndpointSpec: { Ports } }), Endpoint });
  assert.deepEqual(
    spec.endpoint.ports.map(({ publishedPort }) => publishedPort),
    [8080, 30_001, 30_002],
  );
});

test("no firewall applies to the ports of a moved service, as none did in Docker", async (t) => {
  const Ports = [
    { Protocol: "tcp", TargetPort: 80, PublishedPort: 8080 },
    { Protocol: "udp", TargetPort: 80 },
    { Protocol: "tcp", TargetPort: 81, PublishMode: "host" },
  ];
  const Endpoint = { Ports: [Ports[0], { ...Ports[1], PublishedPort: 30_007 }] };
  const { spec } = plan({ ...service("web", { EndpointSpec: { Ports } }), Endpoint });
  const { client, fake } = new StackCluster();
  fake.commit((tx) => tx.clusters.create(normalizeCluster(Cluster.create({ id: "c1", migratedLevel: 5 }))));
  const { service: created } = await client.createService(CreateServiceRequest.create({ spec }), { signal: t.signal });
  fake.settle();
  const ports = fake.running(created?.id ?? "")[0]?.ports ?? [];
  assert.deepEqual(
    ports.map((port) => `${port.publishedPort} ${port.behindFirewall}`),
    ["8080 false", "30007 false", "0 false"],
  );
});

test("a task of a removed node is no obstacle, and one that has yet to stop is", () => {
  const found = service("s_db");
  const obstacles = (old: Task) => [...plan(found, [task("s_db", "b"), old]).findings.obstacles];
  assert.deepEqual(obstacles(task("s_db", "gone", "orphaned")), []);
  assert.match(obstacles({ ...task("s_db", "a"), DesiredState: "shutdown" })[0], /yet to stop/);
});

test("a service with a volume waits for it in a cluster whose policy would start it empty", () => {
  const found = service("s_db", { Mounts: [volume("data")] });
  assert.equal(plan(found, undefined, "empty").spec.onVolumeUnavailable, VolumePolicy.WAIT);
  assert.equal(plan(found).spec.onVolumeUnavailable, undefined);
});

test("the current copy is where the task runs or last ran, and is never guessed", () => {
  const found = service("s_db", { Mounts: [volume("data")] });
  const nodes = (tasks: Task[]) => copiesOf(swarmOf(tasks), [plan(found, tasks)], "data").map(({ nodeId }) => nodeId);
  assert.deepEqual(nodes([task("s_db", "b"), task("s_db", "a", "failed")]), ["b"]);
  assert.deepEqual(
    nodes([task("s_db", "a", "failed"), { ...task("s_db", "b", "complete"), CreatedAt: "2026-02-01" }]),
    ["b"],
  );
  assert.throws(() => nodes([]), /exists on a, b, and no task shows which is current/);
});

test("a task returns to the node that has all of its volumes, and their homes", () => {
  const moved = plan(service("s_db", { Mounts: [volume("data"), volume("logs")] }));
  const copies = ["data a", "data b", "logs a", "logs b"].map((text) => ({
    name: text.slice(0, 4),
    nodeId: text.at(-1),
  }));
  const home = (name: string, nodeId: string) => VolumeCopy.create({ name, nodeId, homeOf: ["s_db"] });
  assert.equal(nodesOf(moved, { copies, stored: [] })[0], "b");
  assert.deepEqual(nodesOf(moved, { copies, stored: [home("data", "a")] }), ["a"]);
  assert.throws(
    () => nodesOf(moved, { copies, stored: [home("data", "a"), home("logs", "b")] }),
    /no node has all the data/,
  );
  assert.throws(
    () => nodesOf({ ...moved, isBound: true }, { copies, stored: [home("data", "a")] }),
    /no node has all the data/,
  );
});

test("slots can return only in an order that Docker's scheduler follows", () => {
  for (const order of ["abc", "aab", "aabb"]) assert.deepEqual(checkedOrder("db", order.split("")), order.split(""));
  for (const order of ["aba", "abb"]) assert.throws(() => checkedOrder("db", order.split("")), /slot 3 of db/);
});

test("iptables-legacy with a policy of DROP is found, and so are rules for Docker's interfaces", () => {
  const own = "-A DOCKER-USER -o docker_gwbridge -p tcp --dport 5432 -j DROP";
  const rules = `-P FORWARD DROP\n-A FORWARD -o docker0 -j DOCKER\n${own}\n-A DOCKER-USER -i eth0 -j DROP\n`;
  assert.deepEqual(readFirewall({ version: "iptables v1.8.9 (legacy)", rules }), {
    dropsForwarded: true,
    dockerOnlyRules: [own],
  });
  assert.equal(readFirewall({ version: "iptables v1.8.9 (nf_tables)", rules }).dropsForwarded, false);
  assert.equal(
    readFirewall({ version: "iptables v1.8.9 (legacy)", rules: `${rules}-A FORWARD -i ts+ -j ACCEPT` }).dropsForwarded,
    false,
  );
});

test("a rule that blocks only Docker's containers needs --ignore firewall", () => {
  const lossesWith = (target: string): readonly string[] => {
    const findings = new Findings();
    checkRules({ host: "a", rules: [`-A DOCKER-USER -o docker_gwbridge -p tcp --dport 5432 -j ${target}`] }, findings);
    assert.equal(findings.differences.size, 1);
    return [...findings.losses];
  };
  for (const target of ["DROP", "REJECT --reject-with tcp-reset", "LOGDROP"])
    assert.deepEqual(lossesWith(target), ["firewall"]);
  for (const target of ["ACCEPT", "RETURN"]) assert.deepEqual(lossesWith(target), []);
});
