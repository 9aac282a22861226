// Collects the daemon's metrics for a scrape. Loaded only with --metrics-addr. It listens before the components open,
// so a port conflict is reported before anything starts. Requests wait until the daemon is ready.

import type { AgentComponents } from "../../../agent/index.ts";
import type { GroupManager } from "../../../manager/index.ts";
import { type MetricFamily, gauge } from "../../../proto/model/monitoring/metrics.ts";
import { joinHostPort } from "../addresses/addresses.ts";
import type { ListenAddr } from "../addresses/listen-addr.ts";
import type { DaemonContext } from "../components.ts";
import type { Membership } from "../membership/membership.ts";
import type { SwarmNode } from "../node.ts";
import { ContainerLabels } from "./container-labels.ts";
import { containerFamilies } from "./containers.ts";
import { imageFamilies, hostFamilies, portFamilies, processFamilies } from "./host.ts";
import { routeFamilies } from "./routes.ts";
import { MetricsServer } from "./server.ts";

interface MetricsDeps {
  readonly components: AgentComponents;
  readonly node: SwarmNode;
}

/** Serves until the signal aborts. */
export async function openMetrics(
  { clock, logger: parent }: DaemonContext,
  addr: ListenAddr,
  signal: AbortSignal,
): Promise<{ readonly ready: (deps: MetricsDeps) => void }> {
  const logger = parent.child("metrics");
  const deps = Promise.withResolvers<MetricsDeps>();
  const labels = new ContainerLabels();
  const collect = async (): Promise<MetricFamily[]> => {
    const { components, node } = await deps.promise;
    const sample = await components.sampler.sample(signal);
    return [
      ...(node.membership === undefined ? [] : await memberFamilies(node.membership, signal)),
      ...hostFamilies(sample.host),
      ...portFamilies(sample.ports),
      ...routeFamilies(sample.router),
      ...(await imageFamilies(components.images)),
      ...(await processFamilies()),
      ...components.redis.metrics(),
      ...components.logs.metrics(),
      ...containerFamilies(labels.of(sample.containers), sample.atMs),
    ];
  };
  const server = new MetricsServer({ collect, clock, logger });
  await server.listen(addr);
  signal.addEventListener("abort", () => server.close(), { once: true });
  logger.info("listening for scrapes", { addr: joinHostPort(addr) });
  return { ready: deps.resolve };
}

async function memberFamilies({ agent, identity, manager }: Membership, signal: AbortSignal): Promise<MetricFamily[]> {
  const { clusterId, expiresAtMs, nodeId, role } = identity.info;
  const labels = { cluster_id: clusterId, node_id: nodeId, role };
  return [
    gauge("tsswarm_node_info", "This node's cluster, ID and role.", [{ labels, value: 1 }]),
    gauge(
      "tsswarm_node_connected",
      "1 if the node has a session with a manager.",
      Number(agent.connection.kind === "connected"),
    ),
    gauge(
      "tsswarm_node_certificate_expiry_time_seconds",
      "Expiry of the node's certificate, in seconds since the Unix epoch.",
      expiresAtMs / 1000,
    ),
    ...(manager === undefined ? [] : await managerFamilies(manager, signal)),
  ];
}

async function managerFamilies(manager: GroupManager, signal: AbortSignal): Promise<MetricFamily[]> {
  const { diskBytes, fromMs, gaps } = manager.history.reach();
  return [
    ...(await manager.metrics(signal)),
    ...(manager.alerts?.metrics() ?? []),
    gauge("tsswarm_history_size_bytes", "Disk space used by this manager's history.", diskBytes),
    gauge(
      "tsswarm_history_start_time_seconds",
      "Earliest time in this manager's history, in seconds since the Unix epoch.",
      fromMs / 1000,
    ),
    gauge("tsswarm_history_gaps", "Number of gaps in this manager's history.", gaps.length),
  ];
}
