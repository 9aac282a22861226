// Records the node's RPCs that no event describes. Every method needs a row, so that a new one cannot go unrecorded.

import type { LocalService } from "../../../../proto/gen/local.ts";
import { CopyDockerVolumeRequest_Step } from "../../../../proto/gen/migrate.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import type { AuditLog } from "./log.ts";

type Entry = readonly [action: string, target: string, detail?: string];
type Local = Handlers<LocalService>;
type Handler = (request: never, context: CallContext) => Promise<unknown> | AsyncIterable<unknown>;

/** "event" means that the change is recorded through the node's events. */
const ENTRIES: {
  readonly [M in keyof Local]: "read" | "event" | ((request: Parameters<Local[M]>[0]) => Entry | undefined);
} = {
  swarmInit: ({ forceNewCluster }) => ["init", "cluster", forceNewCluster ? "--force-new-cluster" : ""],
  swarmJoin: ({ remoteAddrs }) => ["join", "cluster", remoteAddrs.join(" ")],
  swarmLeave: ({ force }) => ["leave", "cluster", force ? "--force" : ""],
  swarmUnlock: () => ["unlock", "node"],
  shutdown: () => ["shutdown", "node"],
  backup: () => ["backup", "cluster"],
  restoreCluster: () => ["restore", "cluster"],
  recoverCluster: ({ dryRun, rehearse }) => (dryRun ? undefined : ["recover", "cluster", rehearse ? "--rehearse" : ""]),
  fetchClusterState: () => ["download", "cluster backup"],
  loadBackupImages: () => ["load", "images of a backup"],
  createDashboardLink: () => ["sign-in", "dashboard link"],
  removeVolumeSnapshot: ({ id, name }) => ["snapshot-rm", `volume ${name}`, id],
  unfenceVolume: ({ force, name }) => ["unfence", `volume ${name}`, force ? "--force" : ""],
  callDockerd: ({ ref, route }) => (/^(GET|HEAD) /.test(route) ? undefined : ["migrate", `Docker ${ref}`, route]),
  loadDockerImage: ({ id }) => ["migrate", `image ${id}`],
  copyDockerVolume: ({ name, step, toDocker }) =>
    step === CopyDockerVolumeRequest_Step.INSTALL
      ? ["migrate", `volume ${name}`, toDocker ? "to Docker" : ""]
      : undefined,
  sharePorts: ({ ports }) => ["migrate", `ports ${Object.keys(ports).join(" ")}`],
  // Uploaded files change nothing until a deploy uses them.
  storeFiles: "read",
  lockMigration: "read",
  createVolume: "event",
  removeVolume: "event",
  pruneVolumes: "event",
  loadImage: "event",
  importImage: "event",
  tagImage: "event",
  removeImage: "event",
  pullImage: "event",
  pushImage: "event",
  saveImages: "event",
  pruneImages: "event",
  version: "read",
  info: "read",
  readAudit: "read",
  listRepository: "read",
  openPast: "read",
  readPast: "read",
  diffPast: "read",
  listImages: "read",
  inspectImage: "read",
  resolveImage: "read",
  imageHistory: "read",
  searchImages: "read",
  checkLogin: "read",
  diskUsage: "read",
  listVolumes: "read",
  inspectVolume: "read",
  listVolumeSnapshots: "read",
  inspectDockerFirewall: "read",
};

export function auditedLocal(local: Local, audit: AuditLog): Local {
  const audited = Object.entries(ENTRIES).flatMap(([name, describe]) => {
    if (typeof describe === "string") return [];
    const handler: Handler = (request, context) => {
      const record = async (): Promise<void> => {
        const [action, target = "", detail = ""] = describe(request) ?? [];
        if (action === "sign-in") await audit.signIn(context.caller, target);
        else if (action !== undefined) await audit.operation(context.caller, { action, target, detail });
      };
      const response = (local[name as keyof Local] as Handler)(request, context);
      return Symbol.asyncIterator in response
        ? recordedStream(response, record)
        : response.then((value) => record().then(() => value));
    };
    return [[name, handler] as const];
  });
  return { ...local, ...Object.fromEntries(audited) };
}

/** Records before the first response, because a client could keep a backup's bytes and cancel just before the end. */
export async function* recordedStream<T>(responses: AsyncIterable<T>, record: () => Promise<void>): AsyncGenerator<T> {
  let recorded: Promise<void> | undefined;
  for await (const response of responses) {
    await (recorded ??= record());
    yield response;
  }
  await (recorded ?? record());
}
