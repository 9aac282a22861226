// Encodes the records of a shim plan. The opcodes must match native/common/plan.h, which a test checks.

import { exhausted, invalid } from "../../proto/base/errors.ts";

export const PLAN_OP = {
  NAMESPACES: 1,
  NAMESPACE_PATH: 2,
  CGROUP_DIR: 3,
  CGROUP_PROCS: 4,
  OOM_V1: 5,
  OOM_V2: 6,
  LOG: 7,
  EXIT_FILE: 8,
  SOCKET: 9,
  STDIN: 10,
  DURABLE: 11,
  OUTLIVE: 12,
  NO_WAIT: 13,
  USERNS: 14,
  REDACT: 15,
  REDACT_EXEC: 16,
  HOSTNAME: 32,
  OVERLAY: 33,
  BIND_ROOT: 34,
  MOUNT: 35,
  BIND: 36,
  DEVICE: 37,
  SYMLINK: 38,
  DIRECTORY: 39,
  SYSCTL: 40,
  MASK: 41,
  READ_ONLY: 42,
  ROOT_READ_ONLY: 43,
  ROOT_PROPAGATION: 44,
  LOOPBACK: 45,
  DOMAINNAME: 46,
  BORROW: 47,
  IMAGE: 48,
  HOOK: 49,
  SOURCE_OVERLAY: 50,
  TREE: 51,
  TTY: 64,
  RLIMIT: 65,
  OOM_SCORE: 66,
  UMASK: 67,
  CAPABILITIES: 68,
  USER: 69,
  NO_NEW_PRIVILEGES: 70,
  SECCOMP: 71,
  CWD: 72,
  ENV: 73,
  ARG: 74,
  APPARMOR: 75,
} as const;

export type PlanOp = keyof typeof PLAN_OP;

/** The largest plan that the shim accepts. */
export const PLAN_BYTES_MAX: number = 4 * 1024 * 1024;

const HEAD = Buffer.from("tsswarm1", "latin1");

export class PlanWriter {
  readonly #parts: Buffer[] = [HEAD];

  /** Adds a record of text fields. Throws InvalidArgument if a field contains a NUL, which would truncate it. */
  add(op: PlanOp, ...fields: readonly (string | number | bigint)[]): this {
    const text = fields.map(String);
    for (const field of text) {
      if (field.includes("\0")) {
        throw invalid(`${op.toLowerCase()} ${JSON.stringify(field.slice(0, 80))} contains a NUL byte`);
      }
    }
    return this.bytes(op, Buffer.from(text.map((field) => `${field}\0`).join("")));
  }

  /** Adds a record of raw bytes. */
  bytes(op: PlanOp, payload: Uint8Array): this {
    const head = Buffer.alloc(8);
    head.writeUInt32LE(PLAN_OP[op], 0);
    head.writeUInt32LE(payload.length, 4);
    this.#parts.push(head, Buffer.from(payload), Buffer.alloc((8 - (payload.length % 8)) % 8));
    return this;
  }

  /** Returns the plan. Throws ResourceExhausted if it is too large for the shim. */
  finish(): Buffer {
    const plan = Buffer.concat(this.#parts);
    if (plan.length > PLAN_BYTES_MAX) {
      throw exhausted("the container's arguments, environment and mounts exceed 4 MiB");
    }
    return plan;
  }
}
