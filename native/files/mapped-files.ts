// Lets the daemon read and write the files of a container with a user namespace. Its mounts show the host's IDs, while
// archives have the container's.

import { type IdMap, containerId, hostId, withHostOwner } from "../container/id-map.ts";
import { check, libc } from "../ffi.ts";
import { disableCoreDumps } from "../memory.ts";
import type { TarEntry } from "../tar/tar-entry.ts";
import type { PackedOwner } from "../tar/tree-packer.ts";

const PR_SET_SECUREBITS = 28;
const SECBIT_NO_SETUID_FIXUP = 4;

const prctl = libc<(option: number, value: number) => number>("int prctl(int option, unsigned long value)");
const setfsuid = libc<(id: number) => number>("uint32_t setfsuid(uint32_t id)");
const setfsgid = libc<(id: number) => number>("uint32_t setfsgid(uint32_t id)");

/**
 * The host's root cannot create files on an idmapped mount, so `action` creates them as the container's root. It keeps
 * its capabilities. Only the calling thread is affected, so `action` must be synchronous.
 */
export function asContainerRoot<T>(map: IdMap | undefined, action: () => T): T {
  if (map === undefined) return action();
  check(prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP), "cannot keep capabilities");
  const [uid, gid] = [setfsuid(map.uid), setfsgid(map.gid)];
  // Each change of user resets the setting to fs.suid_dumpable.
  disableCoreDumps();
  try {
    return action();
  } finally {
    setfsuid(uid);
    setfsgid(gid);
    disableCoreDumps();
  }
}

const CAPABILITY = "security.capability";
/** Version 3 of the attribute adds the UID of the root for which the capabilities count. */
const CAPABILITY_BYTES = { 2: 20, 3: 24 };
const REVISION_AT = 3;
const ACL_KINDS: Readonly<Record<number, "uid" | "gid">> = { 2: "uid", 8: "gid" };

/** Throws InvalidArgument for an ID beyond the range. */
export function entryForHost(entry: TarEntry, map: IdMap | undefined): TarEntry {
  if (map === undefined) return entry;
  const xattrs = [...entry.xattrs].map(([name, value]): [string, Uint8Array] => {
    if (name === CAPABILITY) return [name, capabilityForHost(Buffer.from(value), map)];
    return [name, name.startsWith("system.posix_acl_") ? aclForHost(Buffer.from(value), map) : value];
  });
  return { ...withHostOwner(map, entry), xattrs: new Map(xattrs) };
}

/** Copies carry no ACLs, so those are not translated. */
export function ownerForContainer({ gid, uid, xattrs }: PackedOwner, map: IdMap | undefined): PackedOwner {
  const owner = { uid: containerId(map, "uid", uid), gid: containerId(map, "gid", gid), xattrs };
  const value = xattrs.get(CAPABILITY);
  if (value?.length !== CAPABILITY_BYTES[3] || value.readUInt32LE(CAPABILITY_BYTES[2]) !== map?.uid) return owner;
  const plain = Buffer.from(value.subarray(0, CAPABILITY_BYTES[2]));
  plain[REVISION_AT] = 2;
  return { ...owner, xattrs: new Map([...xattrs, [CAPABILITY, plain]]) };
}

function capabilityForHost(value: Buffer, map: IdMap): Buffer {
  if (!Object.values(CAPABILITY_BYTES).includes(value.length)) return value;
  const root = value.length === CAPABILITY_BYTES[3] ? value.readUInt32LE(CAPABILITY_BYTES[2]) : 0;
  const rooted = Buffer.concat([value], CAPABILITY_BYTES[3]);
  rooted[REVISION_AT] = 3;
  rooted.writeUInt32LE(hostId(map, "uid", root), CAPABILITY_BYTES[2]);
  return rooted;
}

/** An ACL is a 4-byte header, then entries of `u16 tag | u16 permissions | u32 ID`. */
function aclForHost(value: Buffer, map: IdMap): Buffer {
  for (let at = 4; at + 8 <= value.length; at += 8) {
    const kind = ACL_KINDS[value.readUInt16LE(at)];
    if (kind !== undefined) value.writeUInt32LE(hostId(map, kind, value.readUInt32LE(at + 4)), at + 4);
  }
  return value;
}
