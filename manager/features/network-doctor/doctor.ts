// `network doctor`: makes every node probe the others and collects the results. A node that does not respond is
// reported, and the results of the others are still returned.

import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { joinHostPort } from "../../../proto/base/ip.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { DoctorFinding_Severity, type DoctorNode, type NetworkDoctorResponse } from "../../../proto/gen/control.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { HeardNode, HostProbe, PathProbe, ProbeReady, ProbedPeer } from "../../../proto/gen/streams.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { isBehindNat } from "../../../proto/model/network/nat.ts";
import { DOCTOR_PATHS_MAX } from "../../../proto/model/network/path-check.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { Store } from "../../persistence/store/store.ts";
import { dataPathPort, findingsOf } from "./findings.ts";
import { DoctorLink } from "./link.ts";
import {
  type MeasuredNode,
  type MeasuredPath,
  neededMtu,
  networkMtu,
  pathsOf,
  planPaths,
  probeMtu,
} from "./measurements.ts";
import type { TaskStreams } from "../../mechanisms/calls/query-nodes.ts";
import type { ImageServers } from "../../lifecycle/nodes/image-servers.ts";
import { type TunnelDeps, tunnelStatus } from "../../lifecycle/networks/tunnel.ts";
import type { MemberInfo } from "../../lifecycle/nodes/members.ts";
import { compareText } from "../../../proto/base/text.ts";
import { imageServersToProbe } from "./image-servers.ts";
import type { TermState } from "../../mechanisms/registration/term-state.ts";
import { LatestDiagnosis } from "../../lifecycle/nodes/latest-diagnosis.ts";

export interface DoctorDeps extends TunnelDeps {
  readonly store: Store;
  readonly streams: TaskStreams;
  readonly clock: Clock;
  readonly random: Random;
  readonly termState: TermState;
  readonly members: () => readonly MemberInfo[];
  /** Absent if image sharing between nodes is disabled. */
  readonly imageGates?: ImageServers;
}

const TOKEN_BYTES = 16;
/** The time allowed for an unresponsive path, and how many paths a node probes concurrently. */
const PATH_MS_MAX = 5_000;
const PROBE_CONCURRENCY = 8;
/** Maximum unresponsive hosts that the other nodes probe. */
const UNRESPONSIVE_PROBED_MAX = 16;

/** A node's measurements while they are being collected. */
interface NodeProgress extends MeasuredNode {
  ready?: ProbeReady;
  silence: string;
  clockAheadMs?: number;
  heard?: ReadonlyMap<number, HeardNode>;
  peers?: ReadonlyMap<string, ProbedPeer>;
  readonly probes: Map<number, PathProbe>;
  readonly hosts: HostProbe[];
  link?: DoctorLink;
}

/** A leader allows one run at a time. */
class Runs {
  readonly turn = new Semaphore(1);
}

export class NetworkDoctor {
  readonly #deps: DoctorDeps;

  constructor(deps: DoctorDeps) {
    this.#deps = deps;
  }

  async examine(signal: AbortSignal): Promise<NetworkDoctorResponse> {
    const { clock, termState } = this.#deps;
    return termState.of(Runs).turn.run(async () => {
      const sheets = await this.#measure(signal);
      const answer = this.#answer(sheets);
      const problems = answer.findings.filter(({ severity }) => severity === DoctorFinding_Severity.PROBLEM).length;
      termState.of(LatestDiagnosis).record({ atMs: clock.now(), problems });
      return answer;
    }, signal);
  }

  async #measure(signal: AbortSignal): Promise<readonly NodeProgress[]> {
    const { clock, random, store, streams } = this.#deps;
    const token = random.bytes(TOKEN_BYTES);
    const nodes = [...store.view().nodes.all()];
    nodes.sort((a, b) => compareText(nodeName(a), nodeName(b)) || compareText(a.id, b.id));
    const members = new Map(this.#deps.members().map(({ nodeId, addr }) => [nodeId, addr]));
    const { imageGates } = this.#deps;
    const gateProblems = imageGates?.problems();
    const status = tunnelStatus(store.view(), this.#deps);
    const tunnels = new Map(status.inUse ? status.nodes.map((each) => [each.nodeId, each]) : []);
    const sheets = nodes.map((node, at) =>
      initialProgress(node, {
        number: at + 1,
        host: members.get(node.id),
        gate: imageGates?.addressOf(node),
        gateProblem: gateProblems?.get(node.id),
        tunnel: tunnels.get(node.id),
      }),
    );
    const present = (): readonly NodeProgress[] => sheets.filter(({ silence }) => silence === "");
    /** Runs a step concurrently on all nodes that are still responding. */
    const step = async (act: (sheet: NodeProgress, link: DoctorLink) => Promise<void>): Promise<void> => {
      await Promise.all(
        present().map(async (sheet) => {
          try {
            if (sheet.link !== undefined) await act(sheet, sheet.link);
          } catch (error) {
            signal.throwIfAborted();
            sheet.silence = errorText(error);
          }
        }),
      );
    };
    try {
      for (const sheet of present()) {
        const target = { nodeId: sheet.id, nodeName: sheet.name };
        sheet.link = new DoctorLink({ streams, clock, target, signal }, { token, number: sheet.number });
      }
      await step(async (sheet, link) => {
        sheet.ready = await link.ready();
        sheet.clockAheadMs = await link.clockAheadMs();
      });
      // Other nodes probe the hosts that did not respond, except those behind NAT, whose NAT gateway would answer for
      // them.
      const silent = sheets
        .filter((sheet) => sheet.silence !== "" && sheet.isBehindNat !== true)
        .slice(0, UNRESPONSIVE_PROBED_MAX);
      const hosts = [...new Set([...members.values(), ...silent.map(({ host }) => host)])];
      const plan = new Map(planPaths(sheets));
      await step((sheet, link) => {
        // Image transfers across NAT use the tunnel, so nodes behind NAT neither probe image servers nor are probed.
        const servers = present().filter(({ tunnel }) => tunnel?.entry?.behindNat !== true);
        const requested = [...hosts, ...(servers.includes(sheet) ? imageServersToProbe(servers, sheet) : [])];
        return probeFrom(sheet, link, { sheets, hosts: requested, peers: plan.get(sheet) ?? [] });
      });
      await step(async (sheet, link) => {
        const heard = await link.heard();
        sheet.heard = new Map(heard.nodes.map((each) => [each.number, each]));
        sheet.peers = new Map(heard.peers.map((each) => [each.nodeId, each]));
      });
    } finally {
      for (const { link } of sheets) link?.close();
    }
    return sheets;
  }

  #answer(nodes: readonly MeasuredNode[]): NetworkDoctorResponse {
    const leaderId = this.#deps.members().find(({ isLeader }) => isLeader)?.nodeId;
    const leaderName = nodes.find(({ id }) => id === leaderId)?.name ?? "this manager";
    const paths = pathsOf(nodes);
    const isWrong = (path: MeasuredPath): boolean =>
      !path.direct ||
      path.tunnel === false ||
      path.wireguard === false ||
      path.tunnelFull === false ||
      path.mtu < neededMtu(nodes, path.to);
    const reported = paths.length <= DOCTOR_PATHS_MAX ? paths : paths.filter(isWrong).slice(0, DOCTOR_PATHS_MAX);
    return {
      nodes: nodes.map((node) => doctorNode(node, paths)),
      paths: reported.map(({ from, to, direct, tunnel, mtu, rttUs, tunnelRttUs, wireguard, peer }) => ({
        fromId: from.id,
        toId: to.id,
        direct,
        tunnel: tunnel === true,
        mtu,
        rttUs,
        tunnelRttUs,
        ...(wireguard !== undefined && { wireguard, handshakeAgeMs: peer?.handshakeAgeMs, relayed: peer?.relayed }),
      })),
      findings: findingsOf(nodes, { leaderName }),
      networkMtu: networkMtu(nodes),
      pathMtuNeeded: Math.max(0, ...nodes.map((node) => neededMtu(nodes, node))),
      dataPathPort: dataPathPort(nodes),
      pathsTried: paths.length,
      wireguardPort: nodes.find(({ tunnel }) => tunnel?.entry !== undefined)?.tunnel?.entry?.port,
      ingressEncrypted: nodes.some(({ ready }) => ready?.ingressEncrypted === true),
    };
  }
}

/** `host` is the node's manager address, if it has one. */
function initialProgress(
  node: NormalizedNode,
  as: Pick<MeasuredNode, "number" | "gate" | "gateProblem" | "tunnel"> & { readonly host: string | undefined },
): NodeProgress {
  const { addr } = node.status;
  const isDown = node.status.state === NodeStatus_State.DOWN;
  return {
    id: node.id,
    name: nodeName(node),
    number: as.number,
    isDown,
    silence: isDown ? "it is down" : "",
    host: as.host ?? joinHostPort({ host: addr, port: DEFAULTS.clusterPort }),
    gate: as.gate,
    gateProblem: as.gateProblem,
    isBehindNat: isBehindNat(node),
    tunnel: as.tunnel,
    probes: new Map(),
    hosts: [],
  };
}

function probeFrom(
  sheet: NodeProgress,
  link: DoctorLink,
  what: {
    readonly sheets: readonly NodeProgress[];
    readonly hosts: readonly string[];
    readonly peers: readonly MeasuredNode[];
  },
): Promise<void> {
  const { hosts, peers, sheets } = what;
  const targets = peers.map((to) => ({
    number: to.number,
    addr: to.ready?.addr ?? "",
    port: to.ready?.port ?? 0,
    tunnelAddr: to.ready?.tunnelAddr ?? "",
    tunnelPort: to.ready?.tunnelPort ?? 0,
    wireguard: to.ready?.wireguard,
    bytes: probeMtu(sheets, { from: sheet, to }),
  }));
  const rounds = Math.ceil((targets.length + hosts.length) / PROBE_CONCURRENCY) + 1;
  return link.probe(
    { targets, hosts },
    ({ of }) => {
      if (of?.$case === "path") sheet.probes.set(of.value.number, of.value);
      if (of?.$case === "host") sheet.hosts.push(of.value);
    },
    rounds * PATH_MS_MAX,
  );
}

function doctorNode(node: MeasuredNode, paths: readonly MeasuredPath[]): DoctorNode {
  const from = paths.filter((path) => path.from === node);
  const to = paths.filter((path) => path.to === node);
  const isOpen = ({ direct, tunnel, wireguard }: MeasuredPath): boolean => (tunnel ?? direct) && wireguard !== false;
  const mtus = from.map(({ mtu }) => mtu).filter((mtu) => mtu > 0);
  const rtts = from.flatMap(({ rttUs, tunnelRttUs }) => rttUs ?? tunnelRttUs ?? []).sort((a, b) => a - b);
  return {
    id: node.id,
    name: node.name,
    addr: node.ready?.addr ?? "",
    silence: node.silence,
    clockAheadMs: node.clockAheadMs,
    repairs: node.ready?.repairs ?? 0,
    from: from.length,
    fromOpen: from.filter(isOpen).length,
    to: to.length,
    toOpen: to.filter(isOpen).length,
    pathMtu: mtus.length === 0 ? 0 : Math.min(...mtus),
    rttUs: rtts[Math.floor(rtts.length / 2)],
  };
}
