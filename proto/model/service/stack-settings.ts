// The rules about a stack's remembered settings that clients and managers share. Pure.

import { equalValues } from "../../base/equal.ts";
import { sha256Hex } from "../../base/sha256.ts";
import { ContainerSpec } from "../../gen/specs.ts";
import type { HeldPrivilege, StackSettings } from "../../gen/stack-projects.ts";
import type { StoredSource } from "../../gen/stack-versions.ts";
import type { NormalizedServiceSpec as Spec } from "../objects.ts";
import { USERNS_HOST } from "../task/userns.ts";
import { ALLOWANCES, PRIVILEGES, type Privilege } from "./privileges.ts";

/** Stands for a file that cannot be read again. */
export const STREAM_FILE = "-";

const DEFAULT_FILE = /^(docker-)?compose(\.override)?\.ya?ml$/;

export function privilegesIn({ task: { container } }: Spec): readonly Privilege[] {
  const empty = ContainerSpec.create();
  return ALLOWANCES.filter((name) =>
    name === "userns"
      ? container.usernsMode === USERNS_HOST
      : !equalValues(container[PRIVILEGES[name]], empty[PRIVILEGES[name]]),
  );
}

export function heldPrivileges(specs: readonly Spec[]): readonly HeldPrivilege[] {
  return specs.flatMap((spec) =>
    privilegesIn(spec).map((name) => {
      const value = JSON.stringify(spec.task.container[PRIVILEGES[name]]);
      return { name, service: spec.name, value: sha256Hex(Buffer.from(value)) };
    }),
  );
}

/** For a stack whose deploy stored its files but no settings. `specs` are those of its services. */
export function settingsOfSource(source: StoredSource, specs: readonly Spec[]): StackSettings {
  const files = source.files.map(({ name }) => (name === "stdin" ? STREAM_FILE : name));
  return {
    files,
    envFiles: [],
    profiles: source.profiles,
    hasNamedFiles: !files.every((name) => DEFAULT_FILE.test(name)),
    hasNamedProfiles: source.profiles.length > 0,
    ignore: source.ignore,
    privileges: heldPrivileges(specs).filter(({ name }) => source.allow.includes(name)),
  };
}
