// Applies the edits of CDI devices to a container. As in Docker, they override its own variables and mounts.

import { stat } from "node:fs/promises";
import { posix } from "node:path";
import { type RuntimeSpec, deviceNumbers } from "../../../native/index.ts";
import type { HostDevice } from "../spec/devices.ts";
import type { DeviceNode, Edits } from "./edits.ts";
import { injectionError } from "./requests.ts";

/** `user` is the container's, as name|uid[:group|gid]. Throws FailedPrecondition if the host lacks a device. */
export function cdiDevices(edits: readonly Edits[], user: string): Promise<readonly HostDevice[]> {
  const [uid, gid] = user.split(":").map((part) => (/^[1-9]\d*$/.test(part) ? Number(part) : undefined));
  const nodes = edits.flatMap(({ deviceNodes }) => deviceNodes);
  return Promise.all(nodes.map((node) => deviceOf({ ...node, uid: node.uid ?? uid, gid: node.gid ?? gid })));
}

/** A node that has its type and numbers need not exist on the host. */
async function deviceOf({ access, hostPath, path, ...given }: DeviceNode): Promise<HostDevice> {
  const stats = await stat(hostPath, { bigint: true }).catch(() => undefined);
  const host = stats?.isBlockDevice() === true || stats?.isCharacterDevice() === true ? stats : undefined;
  const hostType = host && (host.isBlockDevice() ? "b" : "c");
  const type = given.type ?? hostType;
  const numbers = given.major ? { major: given.major, minor: given.minor ?? 0 } : host && deviceNumbers(host.rdev);
  if (type === undefined || numbers === undefined) throw injectionError(`${hostPath} is not a device on this host`);
  if (!given.major && type !== hostType) throw injectionError(`${hostPath} is not a device of type ${type}`);
  const { fileMode = Number(host?.mode ?? 0o666), uid = Number(host?.uid ?? 0), gid = Number(host?.gid ?? 0) } = given;
  return { access, node: { path, type, ...numbers, fileMode: fileMode & 0o7777, uid, gid } };
}

/** Applies everything except the device nodes. */
export function withCdiEdits(spec: RuntimeSpec, edits: readonly Edits[]): RuntimeSpec {
  if (edits.length === 0) return spec;
  const { process } = spec;
  const env = lastOfEach([...process.env, ...edits.flatMap((each) => each.env)], (pair) => pair.split("=", 1)[0]);
  const gids = [...(process.user.additionalGids ?? []), ...edits.flatMap((each) => each.additionalGids)];
  const added = edits.flatMap((each) => each.mounts).map((m) => ({ ...m, destination: posix.resolve(m.destination) }));
  const mounts = lastOfEach([...spec.mounts, ...added], ({ destination }) => destination);
  const createContainer = edits.flatMap((each) => each.hooks);
  return {
    ...spec,
    process: { ...process, env, user: { ...process.user, additionalGids: [...new Set(gids)] } },
    mounts: mounts.toSorted((a, b) => a.destination.split("/").length - b.destination.split("/").length),
    ...(createContainer.length === 0 ? {} : { hooks: { createContainer } }),
  };
}

function lastOfEach<T>(items: readonly T[], keyOf: (item: T) => unknown): readonly T[] {
  return [...new Map(items.map((item) => [keyOf(item), item])).values()];
}
