// Loads the device program from bpf-device-program.ts and attaches it to a v2 cgroup with bpf(2).

import { closeSync, openSync } from "node:fs";
import { assert } from "../../proto/base/assert.ts";
import { SwarmError, preconditionError } from "../../proto/base/errors.ts";
import { compileDeviceRules } from "./bpf-device-program.ts";
import { addressOf, check, errnoName, lastErrno, libc } from "../ffi.ts";
import type { SpecDeviceRule } from "../container/runtime-spec.ts";

const BPF_PROG_LOAD = 5;
const BPF_PROG_ATTACH = 8;
const BPF_PROG_DETACH = 9;
const BPF_PROG_GET_FD_BY_ID = 13;
const BPF_PROG_QUERY = 16;
const BPF_PROG_TYPE_CGROUP_DEVICE = 15;
const BPF_CGROUP_DEVICE = 6;
/** Child cgroups may add their own filters, and all filters must then allow an access. */
const BPF_F_ALLOW_MULTI = 2;
/** The kernel allows 64 programs per cgroup and attach type. */
const PROGRAMS_MAX = 64;
const LOG_BYTES = 65_536;

const SYSCALL_BPF: Readonly<Record<string, number>> = { x64: 321, arm64: 280 };

type Syscall = (number: number, command: number, attributes: Uint8Array, size: number) => number;
let declared: Syscall | undefined;

/**
 * Calls bpf(2) and returns a negative number on failure. `attributes` contains pointers into `referred`, which must not
 * be garbage collected before the call returns.
 */
function bpf(command: number, attributes: Buffer, referred: readonly Uint8Array[] = []): number {
  declared ??= libc<Syscall>("long syscall(long number, long command, void *attributes, long size)");
  const number = SYSCALL_BPF[process.arch];
  if (number === undefined) throw preconditionError(`device rules are not supported on ${process.arch}`);
  const result = declared(number, command, attributes, attributes.length);
  assert(
    referred.every((data) => data.length > 0),
    "buffers passed to bpf(2) are not empty",
  );
  return result;
}

/** Replaces the device filters of the v2 cgroup at `dir`. The kernel drops them when the cgroup is removed. */
export function attachDeviceFilter(dir: string, rules: readonly SpecDeviceRule[]): void {
  const group = openSync(dir, "r");
  try {
    const program = load(compileDeviceRules(rules));
    try {
      const before = attachedTo(group);
      check(
        bpf(BPF_PROG_ATTACH, attachment({ group, program, flags: BPF_F_ALLOW_MULTI })),
        `attaching device rules to cgroup ${dir}`,
      );
      for (const id of before) detach({ group, id });
    } finally {
      closeSync(program);
    }
  } finally {
    closeSync(group);
  }
}

function attachment(options: { readonly group: number; readonly program: number; readonly flags: number }): Buffer {
  const attributes = Buffer.alloc(32);
  attributes.writeUInt32LE(options.group, 0);
  attributes.writeUInt32LE(options.program, 4);
  attributes.writeUInt32LE(BPF_CGROUP_DEVICE, 8);
  attributes.writeUInt32LE(options.flags, 12);
  return attributes;
}

function load(program: Uint8Array): number {
  const license = Buffer.from("GPL\0");
  const attributes = Buffer.alloc(128);
  attributes.writeUInt32LE(BPF_PROG_TYPE_CGROUP_DEVICE, 0);
  attributes.writeUInt32LE(program.length / 8, 4);
  attributes.writeBigUInt64LE(addressOf(program), 8);
  attributes.writeBigUInt64LE(addressOf(license), 16);
  const fd = bpf(BPF_PROG_LOAD, attributes, [program, license]);
  if (fd >= 0) return fd;
  const errno = errnoName(lastErrno());
  // Retry with the verifier log, which is expensive and only useful after a failure.
  const log = Buffer.alloc(LOG_BYTES);
  attributes.writeUInt32LE(1, 24);
  attributes.writeUInt32LE(log.length, 28);
  attributes.writeBigUInt64LE(addressOf(log), 32);
  const second = bpf(BPF_PROG_LOAD, attributes, [program, license, log]);
  if (second >= 0) return second;
  const verifierLog = log.toString("latin1", 0, log.indexOf(0)).trim();
  throw new SwarmError(
    errno === "EPERM" ? "PermissionDenied" : "Internal",
    `the kernel rejected the device filter program (${errno})${verifierLog === "" ? "" : `: ${verifierLog}`}`,
    { details: { errno } },
  );
}

/** Returns the IDs of the device programs attached directly to a cgroup. */
function attachedTo(group: number): readonly number[] {
  const ids = Buffer.alloc(PROGRAMS_MAX * 4);
  const attributes = Buffer.alloc(32);
  attributes.writeUInt32LE(group, 0);
  attributes.writeUInt32LE(BPF_CGROUP_DEVICE, 4);
  attributes.writeBigUInt64LE(addressOf(ids), 16);
  attributes.writeUInt32LE(PROGRAMS_MAX, 24);
  check(bpf(BPF_PROG_QUERY, attributes, [ids]), "querying the device rules of a cgroup");
  const count = attributes.readUInt32LE(24);
  return Array.from({ length: count }, (_, index) => ids.readUInt32LE(index * 4));
}

function detach({ group, id }: { readonly group: number; readonly id: number }): void {
  const attributes = Buffer.alloc(32);
  attributes.writeUInt32LE(id, 0);
  const program = check(bpf(BPF_PROG_GET_FD_BY_ID, attributes), "opening the device rules of a cgroup");
  try {
    check(bpf(BPF_PROG_DETACH, attachment({ group, program, flags: 0 })), "detaching device rules from a cgroup");
  } finally {
    closeSync(program);
  }
}
