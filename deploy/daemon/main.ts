// The `tsswarmd` entry point. Locks the state directory, opens the components, serves the sockets, and shuts down in
// order on SIGTERM.

import { chmod } from "node:fs/promises";
import { setDefaultAutoSelectFamilyAttemptTimeout } from "node:net";
import { CommanderError } from "commander";
import { type AgentComponents, attributeEventsTo } from "../../agent/index.ts";
import type { GroupManager } from "../../manager/index.ts";
import {
  disableCoreDumps,
  sdNotify,
  findHaproxy,
  loadNetworkLibrary,
  releaseMemoryWhenIdle,
  threadMemory,
} from "../../native/index.ts";
import { aborted } from "../../proto/base/abort.ts";
import { ADDRESS_ATTEMPT_MS } from "../../proto/base/address-attempt.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { SHUTDOWN_VARIABLE, saveDaemonArguments } from "../../proto/base/daemon-arguments.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import { createLogger } from "../../proto/base/log.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { ControlService } from "../../proto/gen/control.ts";
import { LocalService } from "../../proto/gen/local.ts";
import { RpcServer, localCaller } from "../../proto/rpc/server.ts";
import { isInstalled } from "../../proto/base/installed.ts";
import { openLogOutput } from "../../proto/base/log-output.ts";
import { VERSION } from "../version.ts";
import { AuditLog } from "./access/audit/log.ts";
import { auditNodeChanges } from "./access/audit/node-changes.ts";
import { Gate } from "./access/gate.ts";
import { type EngineApi, openEngineApi } from "./http/listeners/api.ts";
import { eventAuthor } from "./http/server/peer.ts";
import { checkNotDockers, claimSocket, claimStateDir } from "./host/claim.ts";
import { controlHandlers, localAccess, localHandlers } from "./grpc/handlers.ts";
import { migrateHandlers } from "./grpc/migrate-handlers.ts";
import { pingSocket } from "./health.ts";
import { type DaemonContext, openComponents } from "./components.ts";
import { checkPort, readCertificate } from "./dashboard/checks.ts";
import { chooseImagePort } from "./images/image-port.ts";
import { installedPackage } from "./maintenance/installer-package.ts";
import { SwarmNode } from "./node.ts";
import { withNetworkService } from "./services/networks.ts";
import { securityWarnings } from "./settings/security-warnings.ts";
import { migrateNodeFiles } from "./migrations/run.ts";
import { type DaemonOptions, loadDaemonOptions } from "./settings/options.ts";
import { type Supervisor, reportTo, takeSupervisor } from "./host/systemd-notify.ts";
import { validateOptions } from "./settings/validate.ts";

/** Time for local calls to finish on shutdown. */
const CLOSE_GRACE_MS = 1_000;
/** Time for the router to finish a change to HAProxy on shutdown. */
const ROUTER_STOP_MS = 5_000;

async function serve(options: DaemonOptions, settings: object): Promise<void> {
  disableCoreDumps();
  // Read first, because an upgrade replaces the files while this daemon runs.
  const installed = await installedPackage();
  // For connections to proxies, Redis, log collectors and Git servers.
  setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_ATTEMPT_MS);
  loadNetworkLibrary();
  const logger = createLogger({
    component: "tsswarmd",
    level: options.logLevel,
    now: () => systemClock.now(),
    write: openLogOutput(),
  });
  const stopping = new AbortController();
  const stop = (): void => stopping.abort();
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
  checkNotDockers(options);
  const lock = claimStateDir(options.stateDir);
  await migrateNodeFiles(options.stateDir);
  const imagePort = chooseImagePort(options, { hasDockerd: isInstalled("dockerd", process.env) });
  await claimSocket(options.socket, "--socket");
  const supervisor = takeSupervisor(process.env, process.pid);
  const audit = new AuditLog({ stateDir: options.stateDir, clock: systemClock, logger: logger.child("access") });
  const context = { options: { ...options, imagePort }, audit, clock: systemClock, random: systemRandom, logger };
  logger.info("starting", { version: VERSION, pid: process.pid, state: options.stateDir });
  // A daemon that `tsswarm system shutdown` starts only stops the containers, and serves no API.
  const isShutdown = process.env[SHUTDOWN_VARIABLE] === "1";
  if (!isShutdown) recordArguments(context, settings);
  if (!isShutdown) for (const warning of securityWarnings(options)) logger.warn(warning);
  const dashboard = isShutdown ? undefined : options.dashboard;
  if (dashboard?.files !== undefined) await readCertificate(dashboard.files);
  // Only a warning, because the node's containers matter more than its routes.
  if (!isShutdown && options.haproxyPath !== undefined)
    await findHaproxy(options.haproxyPath, stopping.signal).catch((error: unknown) => logger.warn(errorText(error)));
  const api = isShutdown ? undefined : await openEngineApi(context);
  const metricsAddr = isShutdown ? undefined : options.metricsAddr;
  const metrics =
    metricsAddr && (await (await import("./metrics/metrics.ts")).openMetrics(context, metricsAddr, stopping.signal));
  if (dashboard !== undefined) await checkPort(dashboard.addr, systemClock, stopping.signal);
  const components = await openComponents(
    {
      ...context,
      querySoleManager: (images) => (node.role() === "manager" ? node.manager().neededImages(images) : undefined),
      lookupState: () => (node.role() === "manager" ? node.manager().lookupState() : undefined),
    },
    stopping.signal,
  );
  const node: SwarmNode = new SwarmNode({
    ...context,
    components,
    api,
    installed,
    onFailure: (error) => {
      logger.error("a daemon component failed; exiting so that a restart can recover", {
        error: errorText(error),
        stack: error instanceof Error ? (error.stack ?? "") : "",
      });
      process.exitCode = 1;
      stop();
    },
  });
  const imageGc = components.images.run(stopping.signal);
  await node.start(stopping.signal);
  metrics?.ready({ components, node });
  if (api === undefined) await node.shutDown().finally(stop);
  else await serveApis({ ...context, api, components, node, supervisor }, stopping.signal);
  // After a shutdown, an armed lease lets the standby take over.
  if (!node.isShuttingDown) await components.volumeLeases.stop();
  await node.close();
  await components.clusterNetworks.save();
  await components.router
    .stop({ remove: false }, AbortSignal.timeout(ROUTER_STOP_MS))
    .catch((error: unknown) => logger.warn("failed to stop the router's updates", { error: errorText(error) }));
  await components.redis.close();
  await imageGc;
  await components.images.close();
  await components.engine.events.flush();
  await components.bridge.firewalld.idle();
  await components.handOverDns();
  lock.release();
}

interface Daemon extends DaemonContext {
  readonly api: EngineApi;
  readonly components: AgentComponents;
  readonly node: SwarmNode;
  readonly supervisor: Supervisor | undefined;
}

/** Serves both local APIs until the signal aborts. */
async function serveApis(daemon: Daemon, signal: AbortSignal): Promise<void> {
  const { api, audit, components, logger, node, options, supervisor } = daemon;
  const gate = new Gate({
    control: controlHandlers(node),
    local: { ...localHandlers(node, components, audit), ...migrateHandlers(components, options.dockerdSocket) },
    audit,
    components,
    manager: () => node.manager(),
  });
  const { control, local } = gate;
  const services = { control, components, role: () => node.role(), clock: systemClock };
  const manager = (): GroupManager | undefined => (node.role() === "manager" ? node.manager() : undefined);
  const serving = api.run({ ...services, local, gate, manager }, signal);
  const server = new RpcServer({
    logger: logger.child("rpc"),
    callerOf: localCaller,
    around: ({ caller }, handle) =>
      caller.kind === "local" ? attributeEventsTo(eventAuthor(caller), handle) : handle(),
  });
  void auditNodeChanges(components.engine.events, { audit, logger }, signal);
  server.add(LocalService, local, localAccess(LocalService));
  server.add(ControlService, withNetworkService(services), localAccess(ControlService));
  await server.listenUnix(options.socket);
  await chmod(options.socket, 0o600);
  components.engine.beginRestarts();
  logger.info("ready", { socket: options.socket });
  // A pause on a manager would delay Raft and every client.
  const mayPause = (): boolean => node.role() !== "manager";
  const stopReleasing = releaseMemoryWhenIdle({ clock: systemClock, memory: threadMemory, mayPause });
  const health = async (until: AbortSignal): Promise<string> => {
    await pingSocket(options.socket, until);
    return node.health();
  };
  if (supervisor === undefined) await aborted(signal);
  else await reportTo(supervisor, { ...daemon, send: sdNotify, health }, signal);
  logger.info("stopping; containers keep running");
  stopReleasing();
  await components.endBuilds();
  await serving;
  await server.close(CLOSE_GRACE_MS);
}

function recordArguments({ logger, options }: DaemonContext, settings: object): void {
  try {
    saveDaemonArguments(options.socket, process, settings);
  } catch (error) {
    logger.warn("failed to record the daemon's arguments; a host shutdown may not stop containers", {
      error: errorText(error),
    });
  }
}

try {
  const { options, settings, validateOnly } = loadDaemonOptions(process.argv.slice(2));
  if (validateOnly) {
    await validateOptions(options);
    process.stderr.write("configuration OK\n");
  } else await serve(options, settings);
  process.exit();
} catch (error) {
  if (error instanceof CommanderError) process.exit(error.exitCode);
  const text = errorText(error);
  process.stderr.write(
    `tsswarmd: ${isSwarmError(error) || !(error instanceof Error) ? text : (error.stack ?? text)}\n`,
  );
  process.exit(1);
}
