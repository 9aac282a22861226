// Chooses the owner and mode of a stack's private secret, so that the container's user can read it and others cannot.

import { containerCapabilities } from "../../../native/index.ts";
import type { ContainerSpec } from "../../../proto/gen/specs.ts";
import type { ContainerImage } from "../../container/deps.ts";
import { userIds, volumeOwner } from "../../container/spec/image-groups.ts";
import type { TaskFile } from "./contents.ts";

const GROUP_READ = 0o040;

/** A file keeps its mode of 0444 if a private one could be unreadable for the program. */
export async function withPrivateAccess(
  file: TaskFile,
  container: ContainerSpec,
  image: Pick<ContainerImage, "config" | "layers">,
): Promise<TaskFile> {
  const { access } = file;
  if (access === undefined || access.privateMode === 0) return file;
  const { Env, User, Volumes } = image.config.config ?? {};
  const user = await userIds(container.user || (User ?? ""), image.layers);
  if (user === undefined) return file;
  const { privateMode, setsGid, setsMode, setsUid, sourceGid, sourceUid } = access;
  const isRoot = user.uid === 0;
  const capabilities = containerCapabilities({ add: container.capabilityAdd, drop: container.capabilityDrop });
  const readsAll = isRoot && capabilities.includes("CAP_DAC_OVERRIDE");
  // Root may switch to another user. As with Compose's bind, that user can read the file if they own its source.
  const owner = readsAll ? { uid: sourceUid, gid: sourceGid } : user;
  const keepsUid = setsUid || (setsGid && setsMode && (privateMode & GROUP_READ) !== 0);
  const owned = { ...file, uid: keepsUid ? file.uid : owner.uid, gid: setsGid ? file.gid : owner.gid };
  if (setsMode) return owned;
  if (!readsAll && owned.uid !== user.uid) return file;
  const isNamed = [...container.env, ...(Env ?? [])].some((pair) => pair.endsWith(`_FILE=${file.path}`));
  const mode = (privateMode & (readsAll ? 0o770 : 0o700)) | 0o400;
  if (!isRoot || !isNamed || setsUid || setsGid) return { ...owned, mode: mode | (setsGid ? GROUP_READ : 0) };
  // Images such as MongoDB's and WordPress's start as root, and read such a file as the user that owns their data.
  const reader = await volumeOwner(Object.keys(Volumes ?? {}), image.layers);
  if (reader === undefined) return file;
  const needsOwner = owner.uid !== reader.uid && (owner.uid !== 0 || !readsAll);
  return needsOwner ? { ...owned, gid: reader.gid, mode: mode | GROUP_READ } : { ...file, ...reader, mode };
}
