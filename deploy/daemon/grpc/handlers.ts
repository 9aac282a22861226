// The gRPC services on the local socket. Local acts on this node. Control is forwarded to the node's manager, and fails
// with Docker's error message if there is none.

import { hostname, release } from "node:os";
import type { AgentComponents } from "../../../agent/index.ts";
import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { HOST_ARCHITECTURE } from "../../../proto/base/host-architecture.ts";
import type { WarningText } from "../../../proto/base/warning.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import {
  type CreateDashboardLinkResponse,
  InfoResponse,
  type LocalService,
  type RestoreHeader,
  type RestoreUpload,
  VersionResponse,
} from "../../../proto/gen/local.ts";
import type { CallContext, Caller } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { type Access, sameAccess } from "../../../proto/rpc/server.ts";
import type { MigrateHandlers } from "../../migrate/host/handlers.ts";
import { VERSION } from "../../version.ts";
import type { AuditLog } from "../access/audit/log.ts";
import { splitHostPort } from "../addresses/addresses.ts";
import type { TeamDashboard } from "../dashboard/team-dashboard.ts";
import type { SwarmNode } from "../node.ts";
import { recoveryHandlers } from "./recovery-handlers.ts";

type Handler = (input: never, context: CallContext) => unknown;

/** Restricts every method of the service to callers on the local socket. */
export function localAccess<S extends object>(service: S): Access<S> {
  return sameAccess(service, ["local"]);
}

export function controlHandlers(node: SwarmNode): Handlers<typeof ControlService> {
  const entries = Object.keys(ControlService).map((name) => [
    name,
    (input: never, context: CallContext) => {
      const control = node.control() as unknown as Readonly<Record<string, Handler>>;
      return control[name]?.(input, context);
    },
  ]);
  return Object.fromEntries(entries) as Handlers<typeof ControlService>;
}

export function localHandlers(
  node: SwarmNode,
  {
    images,
    kernelWarning,
    repositories,
    volumeLeases,
  }: Pick<AgentComponents, "images" | "kernelWarning" | "repositories" | "volumeLeases">,
  audit: AuditLog,
): Omit<Handlers<typeof LocalService>, keyof MigrateHandlers> {
  const withKernelWarning = async <T>(response: Promise<T>): Promise<T> => {
    const result = await response;
    if (node.membership === undefined) return result;
    const { port } = splitHostPort(node.membership.addresses.listenAddr, { flag: "--listen-addr" });
    return { ...result, kernelWarning: await kernelWarning(port) };
  };
  return {
    ...node.imageHandlers,
    ...node.volumeHandlers,
    unfenceVolume: (request) => volumeLeases.unfence(request).then(() => ({})),
    ...recoveryHandlers(repositories, images),
    diskUsage: (_request, { signal }) => node.diskUsage(signal),
    version: () => Promise.resolve(versionResponse()),
    info: ({ nodeIdOnly }) =>
      nodeIdOnly === true && node.membership !== undefined
        ? Promise.resolve(
            InfoResponse.create({
              nodeId: node.membership.identity.info.nodeId,
              description: { hostname: hostname() },
            }),
          )
        : node.info(),
    swarmInit: async (request, { caller, signal }) => {
      if (request.forceNewCluster) requireOwnConnection(caller, "swarm init --force-new-cluster");
      return await withKernelWarning(node.init(request, signal));
    },
    swarmJoin: (request, { signal }) => withKernelWarning(node.join(request, signal)),
    swarmLeave: async ({ force }, { caller, signal }) => {
      requireOwnConnection(caller, "swarm leave");
      return { warnings: await node.leave({ force }, signal) };
    },
    swarmUnlock: async ({ key }, { signal }) => {
      await node.unlock(key, signal);
      return {};
    },
    shutdown: async () => {
      await node.shutDown();
      return {};
    },
    readAudit: (request) => audit.read(request),
    createDashboardLink: (_request, context) => createDashboardLink(node.membership?.dashboard?.current, context),
    openPast: (request, context) => node.manager().queries.openPast(request, context),
    readPast: (request, context) => node.manager().queries.readPast(request, context),
    diffPast: (request, context) => node.manager().queries.diffPast(request, context),
    async *backup({ passphrase }, { signal }) {
      const warnings: WarningText[] = [];
      for await (const chunk of node.manager().backup(signal, passphrase, (text) => warnings.push(text)))
        yield { chunk };
      for (const warning of warnings) yield { chunk: new Uint8Array(), warning };
    },
    recoverCluster: async (request, { signal }) =>
      (await import("../membership/recover.ts")).recoverCluster({ node, repositories }, request, signal),
    async *restoreCluster(requests, { signal }) {
      const { header, backup } = await openRestore(requests);
      const restored = await node.restore({ header, backup }, signal);
      yield { ...restored, missingFiles: node.manager().missingFiles() };
    },
  };
}

/** These commands close the connections that come through the cluster, which would cancel them halfway. */
function requireOwnConnection(caller: Caller, command: string): void {
  if (caller.kind === "local" && caller.isRelayed !== true) return;
  throw preconditionError(
    `\`tsswarm ${command}\` would close the connection that it runs on: run it on the node itself, or with -H ssh://root@NODE`,
  );
}

/** Splits a restore upload into its header and the backup data that follows. */
async function openRestore(
  requests: AsyncIterable<RestoreUpload>,
): Promise<{ readonly header: RestoreHeader; readonly backup: AsyncIterable<Uint8Array> }> {
  const iterator = requests[Symbol.asyncIterator]();
  const first = await iterator.next();
  if (first.done === true || first.value.part?.$case !== "header") throw invalid("a restore must start with a header");
  return { header: first.value.part.value, backup: chunksOf(iterator) };
}

async function* chunksOf(iterator: AsyncIterator<RestoreUpload>): AsyncGenerator<Uint8Array> {
  try {
    for (let next = await iterator.next(); next.done !== true; next = await iterator.next()) {
      const { part } = next.value;
      if (part?.$case !== "chunk") throw invalid("a restore must have one header, followed only by chunks");
      yield part.value;
    }
  } finally {
    await iterator.return?.();
  }
}

function versionResponse(): VersionResponse {
  return VersionResponse.create({
    version: VERSION,
    nodeVersion: process.versions.node,
    kernelVersion: release(),
    platform: { os: process.platform, architecture: HOST_ARCHITECTURE },
  });
}

/** The handler of Local.CreateDashboardLink. `dashboard` is undefined unless this node serves it. */
export async function createDashboardLink(
  dashboard: Pick<TeamDashboard, "link"> | undefined,
  { caller, signal }: CallContext,
): Promise<CreateDashboardLinkResponse> {
  if (caller.kind !== "user")
    throw invalid(
      "a manager's dashboard signs in only users, never root: use the --context of a user (see `tsswarm user create`), or run `tsswarm dashboard` without --link",
    );
  if (dashboard === undefined)
    throw preconditionError(
      `manager ${hostname()} does not serve the dashboard: start its daemon with --dashboard-addr, or run \`tsswarm swarm update --dashboard-route HOST\``,
    );
  return dashboard.link(caller, signal);
}
