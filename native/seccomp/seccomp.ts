// Builds Docker's default seccomp profile in OCI format, and compiles any OCI profile to the classic BPF program that
// seccomp(2) takes. All system call policy is decided here, and the shim only loads the result.

import { constants } from "node:os";
import { BoundedMap } from "../../proto/base/bounded-map.ts";
import { assemble } from "./program.ts";
import type { SeccompArg, SpecSeccomp } from "../container/runtime-spec.ts";
import {
  ALLOWED,
  ALLOWED_ON,
  ALLOWED_WITH,
  CLONE_NAMESPACES,
  PERSONALITIES,
  SOCKETS,
  SOCKET_XDP,
  SOCKETS_BELOW,
} from "./default-rules.ts";
import { syscallTables } from "./syscalls.ts";

type Rule = SpecSeccomp["syscalls"][number];

/**
 * Profiles are cached by architecture and capabilities. Few services change capabilities, so there are few variants.
 */
const PROFILES_MAX = 64;
const profiles = new BoundedMap<string, SpecSeccomp>(PROFILES_MAX);

export interface SeccompOptions {
  /** A `process.arch` value. Defaults to the host's. */
  readonly arch?: string;
}

/**
 * Returns Docker's default profile for a process with these capabilities ("CAP_..."). Equal capabilities return the
 * same object, so that it is compiled only once.
 */
export function defaultSeccomp(options: SeccompOptions & { readonly capabilities: readonly string[] }): SpecSeccomp {
  const arch = options.arch ?? process.arch;
  const held = Object.keys(ALLOWED_WITH).filter((name) => options.capabilities.includes(name));
  const key = `${arch} ${held.join(" ")}`;
  const known = profiles.get(key);
  if (known !== undefined) return known;
  const profile = buildDefault(arch, held);
  profiles.set(key, profile);
  return profile;
}

function buildDefault(arch: string, held: readonly string[]): SpecSeccomp {
  const allow = (names: readonly string[], args: readonly SeccompArg[] = []): Rule => ({
    names,
    action: "SCMP_ACT_ALLOW",
    ...(args.length === 0 ? {} : { args }),
  });
  const mayUnshare = held.includes("CAP_SYS_ADMIN");
  return {
    defaultAction: "SCMP_ACT_ERRNO",
    defaultErrnoRet: constants.errno.EPERM,
    architectures: syscallTables(arch).map((table) => table.architecture),
    syscalls: [
      allow([...ALLOWED, ...(ALLOWED_ON[arch] ?? [])]),
      allow(["socket"], [{ index: 0, value: SOCKETS_BELOW, op: "SCMP_CMP_LT" }]),
      ...[...SOCKETS, ...(held.includes("CAP_NET_ADMIN") ? [SOCKET_XDP] : [])].map((value) =>
        allow(["socket"], [{ index: 0, value, op: "SCMP_CMP_EQ" }]),
      ),
      ...PERSONALITIES.map((value) => allow(["personality"], [{ index: 0, value, op: "SCMP_CMP_EQ" }])),
      ...held.map((name) => allow(ALLOWED_WITH[name] ?? [])).filter(({ names }) => names.length > 0),
      ...(mayUnshare
        ? []
        : [
            allow(["clone"], [{ index: 0, value: CLONE_NAMESPACES, valueTwo: 0, op: "SCMP_CMP_MASKED_EQ" }]),
            // A filter cannot inspect clone3's flags, which are behind a pointer. ENOSYS makes libc fall back to clone.
            { names: ["clone3"], action: "SCMP_ACT_ERRNO", errnoRet: constants.errno.ENOSYS } as const,
          ]),
    ],
  };
}

const programs = new WeakMap<SpecSeccomp, Map<string, Uint8Array>>();

/**
 * Compiles a profile to an array of struct sock_filter for the native and 32-bit architectures.
 * - If the default action is an errno, calls newer than any in the profile fail with ENOSYS, so that programs fall back
 *   to older ones.
 * - A rule without arguments overrides rules with arguments. Among those, the first match wins.
 * - Processes of an architecture that the profile omits are killed, and x32 calls always fail with ENOSYS.
 * The result is cached per profile object, which must not be modified. Throws InvalidArgument if the profile cannot be
 * expressed as a filter or is too long.
 */
export function compileSeccomp(profile: SpecSeccomp, options: SeccompOptions = {}): Uint8Array {
  const arch = options.arch ?? process.arch;
  const known = programs.get(profile) ?? new Map<string, Uint8Array>();
  const program = known.get(arch) ?? assemble(profile, arch);
  known.set(arch, program);
  programs.set(profile, known);
  return program;
}
