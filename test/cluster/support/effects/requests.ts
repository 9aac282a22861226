// A well-formed request for each call that deployers may make, aimed at one owner's objects. They run in this order.

import { Readable } from "node:stream";
import type { PackedFiles } from "../../../../deploy/client/operations/up/pack-files.ts";
import { writeTar } from "../../../../deploy/packaging/demo-image/tar-writer.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import { ImageUploadHeader } from "../../../../proto/gen/local.ts";
import { RestoreTestSpec } from "../../../../proto/gen/backup-specs.ts";
import { FileSpec, MountedImage, NetworkSpec, RegistryLogin } from "../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../proto/gen/stacks.ts";
import { CopyOpen_Action, StreamFrame } from "../../../../proto/gen/streams.ts";
import { imageUpload } from "../../../../proto/rpc/image-upload.ts";
import { stackMessages } from "../../../../proto/rpc/stack-messages.ts";
import { BANK, DESTINATION, IMAGE, OWN, type Owner, STOPPED, mounting, redirecting, specOf } from "./owners.ts";
import { DirectoryQuery } from "../../../../proto/gen/volumes.ts";

export interface Target extends Owner {
  /** The stored object of this kind whose name ends in the pattern `key`. */
  readonly find: (
    kind: string,
    key: string,
  ) => { readonly id: string; readonly version: number; readonly snapshotId?: string };
  readonly registry: string;
  readonly imageDigest: string;
  readonly files: PackedFiles;
  readonly filesDigest: string;
}

/** An RPC's fields or stream, or a route's `Call`. Several requests are sent one after the other. */
type Requests = Readonly<Record<string, (target: Target) => object | readonly object[]>>;

const SECRET = { kind: FileKind.SECRET, data: Buffer.from("2") };

const web = ({ name }: Target) => ({ ref: `${name}_web` });
const rpc = ({ name }: Target) => ({ ref: `${name}_rpc` });
const http = ({ name }: Target) => ({ ref: `${name}_http` });
const data = ({ name }: Target) => ({ volume: `${name}_data`, destination: DESTINATION });
const stack = ({ name }: Target) => ({ stack: name });
const named = ({ labels, name }: Target) => ({ name: `${name}_new`, labels });
const Named = ({ labels, name }: Target) => ({ Name: `${name}_posted`, Labels: labels });
/** An update that also claims the object for the deployer. */
const claimed = (t: Target, kind: string, more: object = {}) => ({
  ...http(t),
  query: { version: t.find(kind, "http").version },
  body: { Name: http(t).ref, Labels: { ...OWN.labels, changed: "1" }, ...more },
});
const DOCKER_SERVICE = { TaskTemplate: { ContainerSpec: { Image: IMAGE } }, Mode: { Replicated: { Replicas: 0 } } };
const changedService = (t: Target) => ({
  ...t.find("service", "rpc"),
  spec: { ...specOf(t, "rpc", { env: ["A=0"] }, STOPPED), labels: OWN.labels },
});

/** The stream stays open, because its end would cancel the work. */
function inTask({ find }: Target, kind: object, ...frames: readonly object[]): Readable {
  const stream = new Readable({ objectMode: true, read: () => undefined });
  for (const frame of [{ $case: "open", value: { taskId: find("task", "web").id, kind } }, ...frames])
    stream.push(StreamFrame.fromPartial({ frame } as never));
  return stream;
}

export function upload({ files, name }: Pick<Target, "files" | "name">): ReturnType<typeof imageUpload> {
  return imageUpload(
    ImageUploadHeader.create({ files: { stack: name, archiveHash: files.archiveHash } }),
    files.archive(),
  );
}

const IMAGES: Requests = {
  "POST /build": (t) => ({
    query: { t: [`${t.tag}:rpc`, `${t.tag}:http`] },
    archive: Readable.from([writeTar([{ path: "Dockerfile", data: Buffer.from(`FROM ${IMAGE}\nENV A=1\n`) }])]),
  }),
  // These only open a connection. Its builds pass the same check as those of POST /build.
  "POST /grpc": () => ({}),
  "POST /session": () => ({}),
  tagImage: (t) => [`${t.tag}:http`, `${t.registry}/${t.tag}`].map((target) => ({ ref: `${OWN.tag}:rpc`, target })),
  "POST /images/{ref}/tag": (t) => ({ ref: `${OWN.tag}:rpc`, query: { repo: t.tag, tag: "http" } }),
  listImages: () => ({}),
  "GET /images/json": () => ({}),
  inspectImage: (t) => ({ ref: `${t.tag}:rpc` }),
  "GET /images/{ref}/json": (t) => ({ ref: `${t.tag}:rpc` }),
  imageHistory: (t) => ({ ref: `${t.tag}:rpc` }),
  "GET /images/{ref}/history": (t) => ({ ref: `${t.tag}:rpc` }),
  resolveImage: (t) => ({ reference: `${t.registry}/${t.tag}` }),
  sendImage: (t) => ({ name: t.name === OWN.name ? IMAGE : `${t.tag}:rpc`, digest: t.imageDigest }),
  checkLogin: ({ registry }) => ({ login: RegistryLogin.create({ registry, username: "a", password: "b" }) }),
  "POST /auth": (t) => ({ body: { serveraddress: t.registry, username: "a", password: "b" } }),
  pushImage: (t) => ({ reference: `${t.registry}/${t.tag}` }),
  "POST /images/{ref}/push": (t) => ({ ref: `${t.registry}/${t.tag}`, query: { tag: "latest" } }),
  "GET /distribution/{ref}/json": (t) => ({ ref: `${t.registry}/${t.tag}` }),
  storeFiles: upload,
  replicateFiles: (t) => ({ ...stack(t), digest: t.filesDigest }),
};

const TASKS: Requests = {
  logs: (t) => ({ serviceRef: web(t).ref, stdout: true }),
  "GET /services/{ref}/logs": (t) => ({ ...web(t), query: { stdout: true } }),
  "GET /tasks/{ref}/logs": (t) => ({ ref: t.find("task", "web").id, query: { stdout: true } }),
  capsules: (t) => ({ service: web(t).ref }),
  exec: (t) => inTask(t, { $case: "exec", value: { args: ["touch", "/data/exec"] } }),
  portForward: (t) => inTask(t, { $case: "forward", value: { ports: [80] } }),
  copyFiles: (t) =>
    inTask(
      t,
      { $case: "copy", value: { action: CopyOpen_Action.WRITE, path: "/data" } },
      { $case: "stdin", value: writeTar([{ path: "copied", data: Buffer.from("1") }]) },
      { $case: "stdinClosed", value: {} },
    ),
  runService: (t) => ({ ...web(t), entrypoint: ["true"] }),
  watchRun: (t) => ({ ref: t.find("service", t.name === OWN.name ? "web.+" : "web").id }),
};

const VOLUMES: Requests = {
  listStackVolumes: stack,
  listVolumes: () => ({}),
  "GET /volumes": () => ({}),
  inspectVolume: (t) => ({ name: data(t).volume }),
  "GET /volumes/{ref}": (t) => ({ ref: data(t).volume }),
  listBackupDestinations: () => ({}),
  startBackup: data,
  watchBackup: (t) => ({ ref: t.find("backupState", "data").id }),
  dismissBackupAlerts: data,
  listBackups: data,
  startRestoreTest: (t) => ({ ...data(t), spec: RestoreTestSpec.create() }),
  cancelRestoreTest: (t) => ({ ref: data(t).volume }),
  restoreVolume: (t) => ({ volume: `${OWN.name}_data`, target: rpc(t).ref, overwrite: true, stop: true }),
  restoreVolumeAt: (t) => ({
    volume: `${OWN.name}_data`,
    target: rpc(t).ref,
    overwrite: true,
    at: { time: { $case: "agoMs", value: 0 } },
  }),
  listVolumeHistory: data,
  restoreVolumes: (t) => ({ ...stack(t), overwrite: true, stop: true }),
  restoreTrash: (t) => [{ ref: t.name }, { ref: `${OWN.name}_data`, target: rpc(t).ref, overwrite: true, stop: true }],
  cancelVolumeRestore: (t) => ({ ref: data(t).volume }),
  listDirectoryVolumes: ({ name }) => ({ ref: name }),
  compareDirectory: ({ name }) => ({ stack: name, query: DirectoryQuery.create({ volume: `${name}_data` }) }),
  replaceVolume: (t) => ({
    ...data(t),
    seed: MountedImage.create({
      digest: t.filesDigest,
      subpath: "files",
      files: { stack: OWN.name, path: "./data", content: t.files.content },
    }),
  }),
  cancelVolumeOperation: (t) => ({ ...data(t), kind: "growth" }),
};

const CHANGES: Requests = {
  createNetwork: (t) => ({ spec: NetworkSpec.fromPartial({ ...named(t), driver: "overlay" }) }),
  "POST /networks/create": (t) => ({ body: { ...Named(t), Driver: "overlay" } }),
  createFile: (t) => ({ ...SECRET, spec: FileSpec.fromPartial(named(t)) }),
  "POST /secrets/create": (t) => ({ body: { ...Named(t), Data: btoa("2") } }),
  "POST /configs/create": (t) => ({ body: { ...Named(t), Data: btoa("2") } }),
  updateFile: (t) => ({
    ...rpc(t),
    ...t.find("secret", "rpc"),
    kind: FileKind.SECRET,
    spec: FileSpec.fromPartial({ name: rpc(t).ref, labels: OWN.labels }),
  }),
  setFile: (t) => ({ ...SECRET, ...rpc(t) }),
  "POST /secrets/{ref}/update": (t) => claimed(t, "secret"),
  "POST /configs/{ref}/update": (t) => claimed(t, "config"),
  createService: (t) => [
    { spec: specOf(t, "new", {}, STOPPED) },
    { spec: specOf(OWN, `writes_${t.name}`, { ...mounting(t), command: ["sh", "-c", "touch /data/mount; sleep 1d"] }) },
    { spec: specOf(OWN, `routes_${t.name}`, {}, redirecting(`${t.host}/login`)) },
  ],
  "POST /services/create": (t) => ({ body: { ...Named(t), ...DOCKER_SERVICE } }),
  planService: changedService,
  updateService: changedService,
  "POST /services/{ref}/update": (t) => claimed(t, "service", DOCKER_SERVICE),
  steerUpdate: web,
  setRouteMaintenance: (t) => ({ ref: t.host, enabled: true }),
  cancelDeployment: stack,
  cancelOperation: () => ({ ref: "deploy-" }),
  getStackImages: stack,
  postponeExpiry: stack,
  // Protecting it would keep the other requests from removing it.
  setStackProtection: (t) => ({ stack: t.name, isProtected: false }),
  getStackVersions: stack,
  getStackVariables: (t) => [{ stack: t.name }, ...(t.name === OWN.name ? [] : [{ stack: OWN.name, from: t.name }])],
  // The second deletes them, because the other deploys here do not read them.
  setStackVariables: (t) =>
    [
      { change: { revision: "", variables: { values: { NAME: "value" } } } },
      { change: { revision: "r0" }, removes: true },
    ].map((fields, at) => ({ ...fields, stack: t.name, mayBeDeployed: true, requestId: `r${at}` })),
  exportRelease: stack,
  planDataRollback: stack,
  deployStack: (t) =>
    [...new Set([t.name, OWN.name])].map((name) =>
      stackMessages(
        StackSpec.fromPartial({
          name,
          services: [{ spec: specOf({ ...t, labels: {} }, "rpc", { env: ["A=1"] }, STOPPED) }],
        }),
        { expiresMs: 86_400_000, forceExpiry: true },
      ),
    ),
};

const REMOVALS: Requests = {
  removeService: rpc,
  "DELETE /services/{ref}": http,
  removeNetwork: rpc,
  "DELETE /networks/{ref}": http,
  removeFile: (t) => ({ ...SECRET, ...rpc(t) }),
  "DELETE /secrets/{ref}": http,
  "DELETE /configs/{ref}": http,
  removeImage: (t) => ({ ref: `${t.tag}:rpc` }),
  "DELETE /images/{ref}": (t) => ({ ref: `${t.tag}:http` }),
  removeVolume: (t) => ({ name: rpc(t).ref }),
  "DELETE /volumes/{ref}": http,
  removeStackVolume: ({ name }) => ({ name: `${name}_spare` }),
  maintainBackupDestination: ({ find }) => ({
    destination: DESTINATION,
    action: { $case: "remove", value: { refs: [find("backupState", "data").snapshotId], force: true } },
  }),
  removeStack: (t) => ({ ...stack(t), expire: t.name !== BANK.name }),
};

export const REQUESTS: Requests = { ...IMAGES, ...TASKS, ...VOLUMES, ...CHANGES, ...REMOVALS };

/** Their responses do not end. */
export const ENDLESS: readonly string[] = ["portForward", "watchRun", "watchBackup"];

/** Every other request must succeed on the deployer's own objects, which shows that it is well formed. */
export const OWN_FAILURES: Readonly<Record<string, RegExp>> = {
  "POST /grpc": /requires the header/,
  "POST /session": /missing header/,
  dismissBackupAlerts: /has no alert/,
  cancelRestoreTest: /is not being tested/,
  cancelVolumeRestore: /is not being restored/,
  cancelVolumeOperation: /has no such operation/,
  replaceVolume: /has no directory volume/,
  listVolumeHistory: /only a volume with a size/,
  planDataRollback: /it is a plain volume/,
  // The request without `overwrite` finds its name taken.
  restoreTrash: /^ok$|volume shop_data already exists/,
  compareDirectory: /has no directory volume/,
  steerUpdate: /nothing to pause/,
  cancelDeployment: /has no deploy/,
  cancelOperation: /not found/,
};

/** For the calls that only read, or are for admins. A message ignores the fields that it does not have. */
export function anyRequest(call: string, t: Target): object {
  const ref = /image/i.test(call) ? `${t.tag}:http` : /node/i.test(call) ? "m2" : http(t).ref;
  return { ...data(t), ...stack(t), ref, name: ref, force: true, includePresent: true, query: { force: true } };
}
