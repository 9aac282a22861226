// Converts a service's seccomp setting to and from Privileges.Seccomp in Docker's JSON. Pure.

import { CONTAINER } from "../../../../proto/fields/container.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { UNCONFINED } from "../../../../proto/model/task/seccomp.ts";
import type { Fields } from "../fields.ts";
import type { JsonEntries } from "../value.ts";

/** The minor API version that introduced Privileges.Seccomp. */
const FIRST_VERSION = 44;

/** As in Docker, an unknown mode is the default, and only "custom" uses the profile. */
export function readSeccomp(container: Fields): string {
  const seccomp = container.object("Privileges").object("Seccomp");
  const mode = seccomp.string("Mode");
  if (mode !== "custom") return mode === UNCONFINED ? mode : "";
  const encoded = seccomp.string("Profile");
  if (!/^[A-Za-z0-9+/]*={0,2}$/.test(encoded)) throw seccomp.invalid("Profile", "it must be base64");
  return Buffer.from(encoded, "base64").toString();
}

export function seccompJson(setting: string): JsonEntries {
  if (setting === "") return {};
  const custom = { Mode: "custom", Profile: Buffer.from(setting).toString("base64") };
  return { "Privileges.Seccomp": setting === UNCONFINED ? { Mode: UNCONFINED } : custom };
}

/** A client of an older API version drops the setting from the spec that it sends back, which must not reset it. */
export function withKnownSeccomp(
  requested: NormalizedServiceSpec,
  { stored, version }: { readonly stored: NormalizedServiceSpec; readonly version: number },
): NormalizedServiceSpec {
  const isDropped = version < FIRST_VERSION && requested.task.container.seccomp === "";
  return isDropped ? CONTAINER.set(requested, { seccomp: stored.task.container.seccomp }) : requested;
}
