// Creates this node's networks and its router.

import { join } from "node:path";
import { type WarningText, asWarning } from "../../proto/base/warning.ts";
import { NO_EGRESS_HOOK, firewallProblem, lacksEgressHook } from "../../native/index.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import type { ReservedPort } from "../../proto/model/network/reserved-ports.ts";
import { hostDnsServers } from "../container/host-files.ts";
import { TrafficMeter } from "../stats/traffic-meter.ts";
import { DefaultBridge } from "../network/bridge/default-bridge.ts";
import { DefaultRoutes } from "../network/device/default-routes.ts";
import { Macvlans } from "../network/device/macvlan.ts";
import { DirectNetworks } from "../network/direct/direct.ts";
import { LocalNetworks } from "../network/local/local-networks.ts";
import { Isolation } from "../network/isolation/isolation.ts";
import { Mesh } from "../network/mesh/mesh.ts";
import { ClusterDns } from "../network/dns/cluster-dns.ts";
import { DnsHandover } from "../network/dns/handover.ts";
import { ClusterNetworks } from "../network/cluster-networks.ts";
import type { NatTraversal } from "../network/nat/traversal.ts";
import { Overlay } from "../network/overlay/overlay.ts";
import { SourceAddress } from "../network/path/source-address.ts";
import { WireguardTunnel } from "../network/tunnel/tunnel.ts";
import { VirtualAddresses } from "../network/vip/vip.ts";
import { mayBeReachable } from "../network/path/probe-path.ts";
import { RouterLink } from "../router-link.ts";
import { abortConnections } from "../router/process/abort-connections.ts";
import { openHaproxyProcess } from "../router/process/haproxy-process.ts";
import { openRouter } from "../router/router.ts";
import type { SubsystemOptions } from "./options.ts";

/** The MTU between nodes, unless the cluster sets one. */
const ETHERNET_MTU = 1_500;

export interface NetworkComponents {
  /** This node's part of the cluster's networks. */
  readonly clusterNetworks: ClusterNetworks;
  /** Reaches nodes across NAT, through the tunnel. */
  readonly nat: NatTraversal;
  /** Serves routes while this node is a router. */
  readonly router: RouterLink;
  /** Networks that exist on this node only, and the attachments of standalone containers. */
  readonly localNetworks: LocalNetworks;
  /** Explains what this node's kernel or firewall lacks for cluster networking, if anything. */
  readonly kernelWarning: (clusterPort: number) => Promise<WarningText | undefined>;
  /** Passes the containers' DNS queries to a stand-in process. Call it last before the daemon exits. */
  readonly handOverDns: () => Promise<void>;
  readonly bridge: DefaultBridge;
  readonly traffic: TrafficMeter;
}

export function createNetworks(options: SubsystemOptions): NetworkComponents {
  const { clock, logger, random, runDir, stateDir } = options;
  const traffic = new TrafficMeter(clock);
  const routerOptions = { clock, logger: logger.child("router") };
  const router = new RouterLink(
    (report, onPorts) =>
      openRouter({
        ...routerOptions,
        report,
        onPorts,
        reaches: (addr, until) => mayBeReachable(addr, clock, until),
        disconnect: (addrs) => abortConnections(bridge.worker, addrs),
        process: openHaproxyProcess({ ...routerOptions, runDir, haproxyPath: options.haproxyPath }),
        onTraffic: (samples, serviceNames) => traffic.add(samples, serviceNames),
      }),
    (ports) => bridge.gate.openForRouter(ports),
  );
  const networkOptions = { dir: join(stateDir, "network"), clock, logger: logger.child("network") };
  const bridge = new DefaultBridge({
    ...networkOptions,
    subnet: options.bip,
    ipForwardNoDrop: options.ipForwardNoDrop,
  });
  const handover = DnsHandover.open({ ...networkOptions, runDir, stateDir });
  const dnsOptions = { ...networkOptions, random, hostServers: hostDnsServers, handover };
  const tunnel = new WireguardTunnel({ ...networkOptions, worker: bridge.worker, runDir });
  const ownPorts = (): ReservedPort[] => [...clusterNetworks.ownPorts(options.imagePort), ...options.daemonPorts];
  const clusterNetworks: ClusterNetworks = new ClusterNetworks({
    ...networkOptions,
    runDir,
    bridge,
    tunnel,
    onApplied: (table) => router.take(table),
    components: ({ id, dataPathAddr, dataPathPort }) => {
      const { worker } = bridge;
      const source = new SourceAddress({ ...networkOptions, nodeId: id });
      const dataPath = { addr: dataPathAddr, port: dataPathPort, mtu: ETHERNET_MTU, source };
      const services = new VirtualAddresses({ clock, worker, nodeId: id });
      const lead: VirtualAddresses["lead"] = (containerId, addresses) => services.lead(containerId, addresses);
      return [
        new Isolation({ worker, nodeId: id, bridgeSubnets: bridge.subnets() }),
        tunnel.component(id),
        new Overlay({ dir: join(runDir, "netns"), worker, nodeId: id, dataPath }),
        new DirectNetworks({ worker, nodeId: id, dataPath }),
        new Macvlans({ worker }),
        services,
        new ClusterDns({ ...dnsOptions, nodeId: id, worker, lead }),
        new Mesh({
          ...networkOptions,
          dir: join(runDir, "netns"),
          worker,
          nodeId: id,
          dataPath,
          counters: bridge.counters,
          gate: bridge.gate,
          shared: bridge.shared,
          ownPorts: ownPorts(),
        }),
        new DefaultRoutes(worker),
      ];
    },
  });
  const localNetworks = new LocalNetworks({
    ...dnsOptions,
    bridge,
    node: clusterNetworks,
    dir: join(stateDir, "networks"),
    runDir: join(runDir, "endpoints"),
    pools: options.defaultAddressPools,
    ownPorts,
  });
  return {
    bridge,
    traffic,
    clusterNetworks,
    localNetworks,
    router,
    nat: tunnel.nat,
    kernelWarning: async (port) => {
      const problem = (await lacksEgressHook(bridge.worker))
        ? NO_EGRESS_HOOK
        : await firewallProblem({ port, defaultPort: DEFAULTS.clusterPort }, options.signal);
      return problem === undefined ? undefined : asWarning("node-trouble", problem);
    },
    handOverDns: () => handover.handOver(),
  };
}
