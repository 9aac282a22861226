// The findings of `network doctor` about the WireGuard tunnel and nodes behind NAT. Pure.

import { humanDuration } from "../../../proto/base/units.ts";
import { type DoctorFinding, DoctorFinding_Severity } from "../../../proto/gen/control.ts";
import { finding, listed } from "./finding.ts";
import { type MeasuredNode, type MeasuredPath, crossesNat, isEncrypted } from "./measurements.ts";
import { type PathGroup, groupPaths } from "./path-groups.ts";

const { NOTE, PROBLEM } = DoctorFinding_Severity;

export function wireguardFindings(
  nodes: readonly MeasuredNode[],
  paths: readonly MeasuredPath[],
): readonly DoctorFinding[] {
  const tried = paths.filter(({ wireguard }) => wireguard !== undefined);
  return [
    ...withoutTunnel(nodes),
    ...blocked(nodes, tried),
    ...broken(tried),
    ...needTunnel(paths),
    ...relayed(nodes, tried),
  ];
}

/** The scheduler avoids a node without WireGuard, so that is a problem only if every network needs it. */
function withoutTunnel(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  const isNeeded = nodes.some(({ ready }) => ready?.ingressEncrypted === true);
  return nodes.flatMap((node) => {
    const { entry, error = "", problem = "" } = node.tunnel ?? {};
    if (problem !== "")
      return finding(
        "wireguard",
        [node],
        `${problem}. It gets no tasks on encrypted networks.`,
        isNeeded ? PROBLEM : NOTE,
      );
    if (entry === undefined || node.ready === undefined || node.ready.wireguard !== undefined) return [];
    const text = `node ${node.name} has not started its WireGuard tunnel: ${error || "check its daemon's log"}.`;
    return finding("wireguard", [node], text);
  });
}

function blocked(nodes: readonly MeasuredNode[], tried: readonly MeasuredPath[]): readonly DoctorFinding[] {
  const lost = tried.filter(({ wireguard }) => wireguard === false);
  const relay = nodes.find(({ tunnel }) => tunnel?.entry?.relay === true);
  return groupPaths(lost, tried).map((group) => {
    const port = `UDP port ${group.paths[0]?.to.tunnel?.entry?.port ?? 0}`;
    const others = group.paths.every(({ direct }) => direct) ? ", though other UDP packets do" : "";
    let fix = `Allow ${port} on these nodes and on any firewall between them.`;
    if (group.paths.every(({ from, to }) => from.isBehindNat === true && to.isBehindNat === true))
      fix =
        relay === undefined
          ? 'They are behind NAT, and no relay is up: bring it back, or choose one with "tsswarm node update --relay".'
          : `They are behind NAT: check that both reach the relay, ${relay.name}, on ${port}.`;
    else if (group.paths.some(crossesNat))
      fix = `Allow ${port} out of the site behind NAT, and into the nodes outside it.`;
    const text = `WireGuard (${port}) does not get through ${group.text}${others}: ${handshakeText(group)}. ${fix}`;
    return finding("wireguard", group.nodes, text);
  });
}

function handshakeText({ paths }: PathGroup): string {
  const ages = paths.flatMap(({ peer }) => peer?.handshakeAgeMs ?? []);
  if (ages.length === 0) return "there has been no handshake";
  return `the last handshake was ${humanDuration(Math.min(...ages)).toLowerCase()} ago`;
}

/**
 * Paths on which WireGuard connects but traffic is lost. If the ingress network is in the tunnel, its own probes
 * already report lost large packets, so they are not reported again here.
 */
function broken(tried: readonly MeasuredPath[]): readonly DoctorFinding[] {
  const noIngress = tried.filter((path) => isEncrypted(path) && path.wireguard === true && path.tunnel === false);
  const narrow = tried.filter((path) => !isEncrypted(path) && path.wireguardFull === false);
  return [
    ...groupPaths(noIngress, tried).map(({ nodes, text }) =>
      finding(
        "tunnel",
        nodes,
        `WireGuard gets through ${text}, but the ingress network inside it does not. Check the daemons' logs on these nodes.`,
      ),
    ),
    ...groupPaths(narrow, tried).map(({ nodes, text }) =>
      finding(
        "mtu",
        nodes,
        `large WireGuard packets are dropped ${text}: connections on encrypted networks hang on large transfers. Raise the MTU of that path, or lower that of the nodes' uplinks.`,
      ),
    ),
  ];
}

function needTunnel(paths: readonly MeasuredPath[]): readonly DoctorFinding[] {
  const lost = paths.filter((path) => !isEncrypted(path) && !(path.tunnel ?? path.direct));
  const nodes = [...new Set(lost.flatMap(({ from, to }) => [from, to]))].filter(
    ({ isBehindNat }) => isBehindNat === true,
  );
  if (nodes.length === 0) return [];
  const [subject, them] =
    nodes.length === 1 ? [`node ${listed(nodes)} is`, "it"] : [`nodes ${listed(nodes)} are`, "them"];
  const text = `${subject} behind NAT, so published ports and unencrypted networks do not reach ${them}. Run "tsswarm swarm update --encrypt-data-path" to send all networks through the tunnel.`;
  return [finding("nat", nodes, text)];
}

function relayed(nodes: readonly MeasuredNode[], tried: readonly MeasuredPath[]): readonly DoctorFinding[] {
  const relay = nodes.find(({ tunnel }) => tunnel?.entry?.relay === true);
  const paths = tried.filter(({ peer, wireguard }) => wireguard === true && peer?.relayed === true);
  if (relay === undefined) return [];
  return groupPaths(paths, tried).map(({ nodes, text }) =>
    finding("relay", nodes, `traffic ${text} goes through the relay, ${relay.name}, which can read it.`, NOTE),
  );
}
