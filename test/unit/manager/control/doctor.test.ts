// Tests the network doctor: diagnoses from the nodes' measurements, and runs in which nodes answer, time out or leave.

import assert from "node:assert/strict";
import { test } from "node:test";
import { findingsOf } from "../../../../manager/features/network-doctor/findings.ts";
import { type MeasuredNode, pathsOf, planPaths } from "../../../../manager/features/network-doctor/measurements.ts";
import { NetworkDoctor } from "../../../../manager/features/network-doctor/doctor.ts";
import type { TaskStreams } from "../../../../manager/mechanisms/calls/query-nodes.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { DoctorFinding_Severity } from "../../../../proto/gen/control.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { type HeardNode, PathProbe, ProbeReady, type StreamFrame } from "../../../../proto/gen/streams.ts";
import { NodeTunnel } from "../../../../proto/gen/tunnel-control.ts";
import { addNode, memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";
import { leaderDefaults } from "../../../support/clusters/leader-defaults.ts";
import { LatestDiagnosis } from "../../../../manager/lifecycle/nodes/latest-diagnosis.ts";

const NAMES = ["m1", "w1", "w2"];
const LEADER = { leaderName: "m1" };

interface Cut {
  readonly from: string;
  readonly to: string;
}

interface Trouble {
  /** Directions that lose this kind of traffic. */
  readonly direct?: readonly Cut[];
  readonly tunnel?: readonly Cut[];
  /** Directions with a limited packet size, in bytes. */
  readonly small?: readonly (Cut & { readonly mtu: number; readonly tunnelFull: boolean })[];
  readonly change?: (node: MeasuredNode) => Partial<MeasuredNode>;
  readonly names?: readonly string[];
}

/** Builds the nodes' measurements of each other under the given faults. */
function measured({ change, direct = [], names = NAMES, small = [], tunnel = [] }: Trouble): readonly MeasuredNode[] {
  const loses = (cuts: readonly Cut[], way: Cut): boolean =>
    cuts.some(({ from, to }) => from === way.from && to === way.to);
  return names.map((name, at): MeasuredNode => {
    const others = names.map((other, index) => ({ other, number: index + 1 })).filter(({ other }) => other !== name);
    const probes = others.map(({ other, number }): [number, PathProbe] => {
      const [way, back] = [
        { from: name, to: other },
        { from: other, to: name },
      ];
      const passes = (cuts: readonly Cut[]): number | undefined =>
        loses(cuts, way) || loses(cuts, back) ? undefined : 500;
      const narrow = small.find(({ from, to }) => from === name && to === other);
      const rttUs = passes(direct);
      const tunnelRttUs = passes(tunnel);
      const mtu = rttUs === undefined ? 0 : (narrow?.mtu ?? 1_500);
      const tunnelFull = tunnelRttUs !== undefined && (narrow?.tunnelFull ?? true);
      return [number, PathProbe.create({ number, rttUs, tunnelRttUs, mtu, tunnelFull })];
    });
    const heard = others.map(({ other, number }): [number, HeardNode] => {
      const way = { from: other, to: name };
      return [number, { number, direct: !loses(direct, way), tunnel: !loses(tunnel, way) }];
    });
    const node: MeasuredNode = {
      id: `id-${name}-${at + 1}`,
      name,
      number: at + 1,
      isDown: false,
      silence: "",
      ready: ProbeReady.create({
        addr: `10.0.0.${at + 1}`,
        port: 40_000,
        tunnelAddr: `10.255.0.${at + 1}`,
        tunnelPort: 40_001,
        deviceMtu: 1_500,
        tunnelMtu: 1_450,
        networkMtu: 1_450,
        dataPathPort: 4_789,
      }),
      clockAheadMs: 1,
      probes: new Map(probes),
      heard: new Map(heard),
      hosts: [{ addr: "10.0.0.1:2377", error: "", answered: true }],
      host: `10.0.0.${at + 1}:2377`,
    };
    return { ...node, ...change?.(node) };
  });
}

function told(trouble: Trouble): readonly string[] {
  return findingsOf(measured(trouble), LEADER).map(
    ({ kind, severity, text }) => `${severity === DoctorFinding_Severity.PROBLEM ? "" : "note "}${kind}: ${text}`,
  );
}

/** Returns the only finding. */
function only(trouble: Trouble): string {
  const all = told(trouble);
  assert.equal(all.length, 1, all.join("\n"));
  return all[0] ?? "";
}

function both(a: string, b: string): readonly Cut[] {
  return [
    { from: a, to: b },
    { from: b, to: a },
  ];
}

/** Gives the nodes WireGuard, which fails on the `lost` paths. With `all`, it also carries ingress. */
function wireguard({
  all = false,
  lost = [],
  nat = [],
}: {
  all?: boolean;
  lost?: readonly Cut[];
  nat?: readonly string[];
}): (node: MeasuredNode) => Partial<MeasuredNode> {
  return ({ name, probes, ready }) => {
    const works = (number: number): boolean => !lost.some(({ from, to }) => from === name && to === NAMES[number - 1]);
    const mtus = all ? { networkMtu: 1_390, tunnelMtu: 1_390 } : {};
    return {
      ready: ready && { ...ready, ...mtus, wireguard: { addr: "10.255.0.1", port: 1 }, ingressEncrypted: all },
      probes: new Map(
        [...probes].map(([number, probe]) => [number, { ...probe, wireguardFull: works(number) || undefined }]),
      ),
      tunnel: NodeTunnel.fromPartial({ entry: { port: 4_797 } }),
      isBehindNat: nat.includes(name),
    };
  };
}

test("names the port that an encrypted network needs, and the VXLAN port only where it is used", () => {
  const lost = both("m1", "w1");
  const blocked =
    /^wireguard: WireGuard \(UDP port 4797\) does not get through between m1 .* though other UDP packets do: there has been no handshake\. Allow UDP port 4797 /;
  assert.match(only({ change: wireguard({ lost }) }), blocked);
  assert.match(only({ tunnel: lost, change: wireguard({ all: true, lost }) }), blocked);
  assert.match(only({ tunnel: lost, change: wireguard({}) }), /Allow UDP port 4789 /);
  assert.match(only({ tunnel: lost, change: wireguard({ all: true }) }), /but the ingress network inside it does not/);
});

test("a node behind NAT needs the tunnel, and no open port", () => {
  const cuts = [...both("m1", "w1"), ...both("w1", "w2")];
  assert.match(
    only({ direct: cuts, tunnel: cuts, change: wireguard({ nat: ["w1"] }) }),
    /^nat: node w1 is behind NAT, .* --encrypt-data-path/,
  );
  assert.deepEqual(told({ direct: cuts, change: wireguard({ all: true, nat: ["w1"] }) }), []);
  const lost = both("w1", "w2");
  assert.match(only({ tunnel: lost, change: wireguard({ all: true, lost, nat: ["w1", "w2"] }) }), /no relay is up/);
});

test("a node without WireGuard is a problem only if every network needs it", () => {
  const lacking =
    (all: boolean) =>
    (node: MeasuredNode): Partial<MeasuredNode> => {
      const { ready, ...rest } = wireguard({ all })(node);
      if (node.name !== "w2") return { ...rest, ready };
      return {
        ready: ready && { ...ready, wireguard: undefined },
        tunnel: NodeTunnel.create({ problem: "node w2 has none" }),
      };
    };
  assert.match(only({ change: lacking(false) }), /^note wireguard: node w2 has none\. It gets no tasks/);
  assert.match(only({ change: lacking(true) }), /^wireguard: node w2 has none/);
});

test("reports nothing for nodes that reach each other", () => {
  assert.deepEqual(told({}), []);
  assert.equal(pathsOf(measured({})).length, 6);
});

test("names both ends of a direction that loses only VXLAN, although neither side got a reply", () => {
  const text = only({ tunnel: [{ from: "m1", to: "w1" }] });
  assert.match(
    text,
    /^tunnel: VXLAN \(UDP port 4789\) does not get through from m1 \(10\.0\.0\.1\) to w1 \(10\.0\.0\.2\), though/,
  );
});

test("distinguishes total loss in one direction from loss of only the tunnel", () => {
  const cut = [{ from: "w2", to: "w1" }];
  assert.match(
    only({ direct: cut, tunnel: cut }),
    /^data-path: nothing gets through from w2 .* to w1 .*: neither VXLAN/,
  );
});

test("merges both directions between two nodes, and all paths of one node, into one finding", () => {
  const pair = both("w1", "w2");
  assert.match(
    only({ direct: pair, tunnel: pair }),
    /between w1 \(10\.0\.0\.2\) and w2 \(10\.0\.0\.3\), in both directions/,
  );
  const alone = [...both("w1", "w2"), ...both("w1", "m1")];
  assert.match(only({ direct: alone, tunnel: alone }), /between w1 \(10\.0\.0\.2\) and any of the 2 other nodes/);
  const out = alone.filter(({ from }) => from === "w1");
  assert.match(only({ tunnel: out }), /through from w1 \(10\.0\.0\.2\) to any of the 2 other nodes/);
  const into = alone.filter(({ to }) => to === "w1");
  assert.match(only({ tunnel: into }), /through from any of the 2 other nodes to w1 \(10\.0\.0\.2\)/);
});

test("a firewall that lets only VXLAN through is a note", () => {
  assert.match(
    only({ direct: [{ from: "m1", to: "w1" }] }),
    /^note probe-port: VXLAN \(port 4789\) is the only UDP traffic that gets through/,
  );
});

test("lost large packets are a problem, and fragmented ones a note", () => {
  const way = { from: "m1", to: "w1", mtu: 1_400 };
  assert.match(
    only({ small: [{ ...way, tunnelFull: false }] }),
    /^mtu: packets of more than 1400 bytes are dropped from m1 .* up to 1500 bytes \(the network MTU is 1450, and VXLAN adds 50\)/,
  );
  assert.match(
    only({ small: [{ ...way, tunnelFull: true }] }),
    /^note mtu: packets of more than 1400 bytes are fragmented from m1/,
  );
});

test("reports an unresponsive node with the reason and the nodes that reach its host, and checks the rest", () => {
  const silent = (answered: boolean): string =>
    only({
      change: ({ hosts, name }) =>
        name === "w2"
          ? { ready: undefined, silence: "no answer", probes: new Map(), heard: undefined, hosts: [] }
          : { hosts: [...hosts, { addr: "10.0.0.3:2377", error: answered ? "refused" : "silence", answered }] },
    });
  assert.match(
    silent(true),
    /^unreachable: node w2 did not respond \(no answer\): .* Its host responds to m1 and w1 \(TCP to 10\.0\.0\.3:2377\)/,
  );
  assert.match(silent(false), /Its host does not respond to m1 and w1 either/);
});

test("an unreachable manager port is reported with the manager and the affected nodes", () => {
  const text = only({
    change: ({ name }) =>
      name === "m1" ? {} : { hosts: [{ addr: "10.0.0.1:2377", error: "no answer within 3 s", answered: false }] },
  });
  assert.match(
    text,
    /^manager-port: the manager at 10\.0\.0\.1:2377 \(TCP\) cannot be reached from w1 and w2: no answer within 3 s\./,
  );
});

test("names only the first few of many nodes", () => {
  const names = Array.from({ length: 12 }, (_, at) => `n${at + 1}`);
  const refused = [{ addr: "10.0.0.99:2377", error: "no answer within 3 s", answered: false }];
  const text = only({ names, change: () => ({ hosts: refused }) });
  assert.match(text, /cannot be reached from n1, n2, n3, n4, n5, n6, n7 and 5 others: no answer/);
});

test("reports problems with clocks, hostnames, uplinks and repairs", () => {
  const one = (name: string, change: (node: MeasuredNode) => Partial<MeasuredNode>): string =>
    only({ change: (node) => (node.name === name ? change(node) : {}) });
  assert.match(
    one("w1", () => ({ clockAheadMs: -2_300 })),
    /^clock: the clock of node w1 is 2\.3 s behind that of m1, the leader/,
  );
  assert.match(only({ names: ["m1", "w1", "w1"] }), /^hostname: 2 nodes are named w1 \(id-w1-2, id-w1-3\)/);
  const ready = (node: MeasuredNode, change: Partial<ProbeReady>): Partial<MeasuredNode> => ({
    ready: { ...ProbeReady.create(node.ready), ...change },
  });
  assert.match(
    one("w1", (node) => ready(node, { segmentsTunnels: false })),
    /^note offload: the uplink of w1 cannot segment/,
  );
  assert.match(
    one("w1", (node) => ready(node, { repairs: 2, lastRepairs: ["the policy routing rule for replies"] })),
    /^note repairs: node w1 has made 2 repairs .* last: the policy routing rule for replies\./,
  );
  assert.match(
    one("w1", (node) => ready(node, { deviceMtu: 1_400 })),
    /^note mtu: node w1 sends packets of up to 1400 bytes \(the uplink MTU or the measured path MTU\), others up to 1500, so the networks use an MTU of 1350/,
  );
});

test("in a large cluster each node probes a subset of the others, in both directions, and never itself", () => {
  const many = Array.from({ length: 300 }, (_, at) => `n${at}`);
  const plan = new Map(planPaths(measured({ names: many })));
  for (const [from, peers] of plan) {
    assert.equal(new Set(peers).size, 128);
    assert.ok(!peers.includes(from));
    for (const to of peers) assert.ok(plan.get(to)?.includes(from));
  }
});

/** Fake agents. Those in `silent` never reply, and those in `leaving` disconnect after receiving their targets. */
function agents({
  silent = [],
  leaving = [],
}: {
  readonly silent?: readonly string[];
  readonly leaving?: readonly string[];
}): TaskStreams {
  return {
    connect: async function* ({ nodeName }, { input, open }) {
      const own = open.kind?.$case === "probe" ? open.kind.value.number : 0;
      if (silent.includes(nodeName)) await new Promise(() => undefined);
      const frame = (value: StreamFrame["frame"]): StreamFrame => ({ frame: value });
      const numbers: number[] = [];
      const { ready } = measured({})[own - 1] ?? {};
      yield frame({ $case: "probeReady", value: ProbeReady.create(ready) });
      for await (const asked of input) {
        if (asked.frame?.$case === "probeClock")
          yield frame({ $case: "probeClock", value: { nowMs: 1_700_000_002_000 } });
        if (asked.frame?.$case === "probeTargets") {
          if (leaving.includes(nodeName)) return;
          for (const { bytes, number } of asked.frame.value.targets) {
            numbers.push(number);
            const value = PathProbe.create({ number, rttUs: 400, tunnelRttUs: 600, mtu: bytes, tunnelFull: true });
            yield frame({ $case: "probeResult", value: { of: { $case: "path", value } } });
          }
          for (const addr of asked.frame.value.hosts)
            yield frame({
              $case: "probeResult",
              value: { of: { $case: "host", value: { addr, error: "", answered: true } } },
            });
          yield frame({ $case: "probeDone", value: {} });
        }
        if (asked.frame?.$case === "probeFinish") {
          const nodes = numbers.map((number) => ({ number, direct: true, tunnel: true }));
          yield frame({ $case: "probeHeard", value: { nodes, peers: [] } });
          yield frame({ $case: "exit", value: { code: 0 } });
          return;
        }
      }
    },
  };
}

async function examined(streams: TaskStreams, down: readonly string[] = []) {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  for (const name of ["n1", "n2", "n3"]) {
    const state = down.includes(name) ? NodeStatus_State.DOWN : NodeStatus_State.READY;
    await addNode(store, name, { status: { state, message: "", addr: "10.0.0.9" } });
  }
  const members = [{ nodeId: "n1", addr: "10.0.0.1:2377", isLeader: true, isReachable: true, isLearner: false }];
  const defaults = leaderDefaults();
  const warnings = () => defaults.termState.of(LatestDiagnosis).warnings(clock.now());
  const doctor = new NetworkDoctor({
    ...defaults,
    store,
    streams,
    clock,
    random: seededRandom(1),
    members: () => members,
  });
  const answer = doctor.examine(new AbortController().signal);
  for (let second = 0; second < 30; second += 1) {
    await settled();
    await clock.advance(1_000);
  }
  return { found: await answer, warnings, clock };
}

test("a closed image port is a note that names the probing nodes, and is not reported as a manager port", () => {
  const gates: Trouble["change"] = ({ name, number }) => ({
    gate: `10.0.0.${number}:7946`,
    hosts: name === "w1" ? [] : [{ addr: "10.0.0.2:7946", error: "no answer within 2 s", answered: false }],
  });
  assert.match(
    only({ change: gates }),
    /^note image-port: node m1 and 1 more cannot get images from node w1 at 10\.0\.0\.2:7946 \(TCP\): no answer within 2 s\./,
  );
});

test("a node whose image port is in use gets a note with the reason", () => {
  const change: Trouble["change"] = ({ name }) => (name === "w1" ? { gateProblem: "somebody has its port" } : {});
  assert.equal(
    only({ change }),
    "note image-port: node w1 is not serving images to other nodes: somebody has its port.",
  );
});

test("a run queries every node, and a healthy cluster has no findings", async () => {
  const { warnings, found } = await examined(agents({}));
  assert.equal(found.pathsTried, 6);
  assert.deepEqual([found.networkMtu, found.pathMtuNeeded, found.dataPathPort], [1_450, 1_500, 4_789]);
  assert.deepEqual(
    found.nodes.map(({ name, pathMtu, rttUs, toOpen }) => [name, toOpen, pathMtu, rttUs]),
    [
      ["host-n1", 2, 1_500, 400],
      ["host-n2", 2, 1_500, 400],
      ["host-n3", 2, 1_500, 400],
    ],
  );
  assert.deepEqual(
    found.findings.map(({ kind }) => kind),
    ["clock", "clock", "clock"],
  );
  assert.equal(warnings().length, 1);
});

test("names nodes that are down, unresponsive or leave during the run, and reports on the rest", async () => {
  const { clock, warnings, found } = await examined(agents({ silent: ["host-n2"] }), ["n3"]);
  const unreachable = found.findings.filter(({ kind }) => kind === "unreachable").map(({ text }) => text);
  assert.equal(unreachable.length, 2);
  assert.match(unreachable[0] ?? "", /^node host-n2 did not respond \(the response took longer than 4 s\)/);
  assert.match(unreachable[1] ?? "", /^node host-n3 is down/);
  assert.match(warnings()[0] ?? "", /found 3 problems between the nodes .* ago$/);
  await clock.advance(3_700_000);
  assert.deepEqual(warnings(), []);
  const left = await examined(agents({ leaving: ["host-n3"] }));
  assert.match(
    left.found.findings.find(({ kind }) => kind === "unreachable")?.text ?? "",
    /^node host-n3 did not respond \(the node closed the probe stream early\): its results are missing/,
  );
  // The other nodes' probes from before it left still count.
  assert.equal(left.found.pathsTried, 6);
});

test("a node that dies during the MTU search is not mistaken for a low MTU", () => {
  const small = [
    { from: "m1", to: "w2", mtu: 60, tunnelFull: false },
    { from: "w1", to: "w2", mtu: 60, tunnelFull: true },
  ];
  const change: Trouble["change"] = ({ name }) =>
    name === "w2" ? { silence: "timed out", probes: new Map(), heard: undefined } : {};
  assert.match(told({ small }).join(), /more than 60 bytes/);
  assert.match(told({ change }).join(), /w2.*timed out/);
  assert.deepEqual(told({ small, change }), told({ change }));
});
