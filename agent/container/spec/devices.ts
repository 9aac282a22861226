// The device nodes and device cgroup rules of a container's runtime spec. host-devices.ts looks up the host's
// devices.

import { posix } from "node:path";
import type { SpecDevice, SpecDeviceRule } from "../../../native/index.ts";
import { invalid } from "../../../proto/base/errors.ts";
import type { MachineOptions } from "../../../proto/gen/containers.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";

/** A host device, with its path in the container. */
export interface HostDevice {
  readonly node: Required<SpecDevice> & { readonly type: "b" | "c" };
  /** A combination of "rwm". */
  readonly access: string;
}

const CHARACTER_DEVICES: readonly (readonly [number, number | undefined])[] = [
  [1, 3], // null
  [1, 5], // zero
  [1, 7], // full
  [1, 8], // random
  [1, 9], // urandom
  [5, 0], // tty
  [5, 1], // console
  [5, 2], // ptmx
  [136, undefined], // terminals of the container's own devpts
];

/** By default a container may create any device node, but may use only the virtual devices above. */
const DEVICE_RULES: readonly SpecDeviceRule[] = [
  { allow: false, type: "a", access: "rwm" },
  { allow: true, type: "c", access: "m" },
  { allow: true, type: "b", access: "m" },
  ...CHARACTER_DEVICES.map(([major, minor]): SpecDeviceRule => {
    return { allow: true, type: "c", major, ...(minor === undefined ? {} : { minor }), access: "rwm" };
  }),
];

export function specDeviceRules(options: MachineOptions, given: readonly HostDevice[]): readonly SpecDeviceRule[] {
  if (options.privileged) return [{ allow: true, type: "a", access: "rwm" }];
  const ofGiven = given.map(({ access, node: { type, major, minor } }) => ({
    allow: true,
    type,
    major,
    minor,
    access,
  }));
  return [...DEVICE_RULES, ...ofGiven, ...options.deviceRules.flatMap(parseRule)];
}

/** Skips devices under a mounted host directory. With `-v /dev:/dev`, creating them would replace the host's nodes. */
export function specDevices(given: readonly HostDevice[], mounts: readonly Mount[]): readonly SpecDevice[] {
  const bound = mounts.filter(({ type }) => type !== Mount_Type.TMPFS).map(({ target }) => posix.resolve(target));
  return given
    .map(({ node }) => node)
    .filter(({ path }) => !bound.some((target) => `${path}/`.startsWith(`${target}/`)));
}

function parseRule(text: string): readonly SpecDeviceRule[] {
  const [, kind, major, minor, access] = /^([abc]) (\d{1,7}|\*):(\d{1,7}|\*) ([rwm]{1,3})$/.exec(text) ?? [];
  if (access === undefined)
    throw invalid(`invalid device cgroup rule format: '${text}'; expected a rule like 'c 189:* rwm'`);
  const numbers = {
    ...(major === "*" ? {} : { major: Number(major) }),
    ...(minor === "*" ? {} : { minor: Number(minor) }),
  };
  // Expand "a" into both types, because cgroup v1 treats it as "everything" and ignores the rest of the rule.
  return (["b", "c"] as const)
    .filter((type) => kind === "a" || kind === type)
    .map((type) => ({ allow: true, type, ...numbers, access }));
}
