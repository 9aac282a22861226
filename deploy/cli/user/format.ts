// How `user ls` and `user inspect` display a user.

import { printUtc } from "../../../proto/base/timestamp.ts";
import { humanDuration } from "../../../proto/base/units.ts";
import { type NormalizedUser, ROLE_NAMES, userStatus } from "../../../proto/model/users/user.ts";
import type { Json } from "../../docker/json/value.ts";
import type { Columns, Row } from "../format/list.ts";

export const COLUMNS: Columns = [
  ["NAME", "Name"],
  ["ROLE", "Role"],
  ["STACKS", "Stacks"],
  ["STATUS", "Status"],
  ["EXPIRES", "Expires"],
];

export function userRow(user: NormalizedUser, nowMs: number): Row {
  const { credentials, id, spec } = user;
  const expiresAtMs = credentials[0]?.expiresAtMs ?? 0;
  const leftMs = expiresAtMs - nowMs;
  const span = humanDuration(Math.abs(leftMs));
  return {
    ID: id,
    Name: spec.name,
    Role: ROLE_NAMES[spec.role],
    Stacks: spec.stacks.join(","),
    Status: userStatus(user, nowMs),
    Expires: credentials.length === 0 ? "" : leftMs > 0 ? `in ${span.toLowerCase()}` : `${span} ago`,
    ExpiresAt: credentials.length === 0 ? "" : printUtc(expiresAtMs),
    SSO: spec.sso.join(","),
  };
}

export function userJson(user: NormalizedUser, nowMs: number): Json {
  const { credentials, id, meta, spec } = user;
  const { backups, builds, excludeManagers, memoryBytes, nanoCpus, replicas, requireUserns, volumeBytes } = spec.limits;
  return {
    ID: id,
    Version: { Index: meta.version },
    CreatedAt: printUtc(meta.createdAtMs),
    UpdatedAt: printUtc(meta.updatedAtMs),
    Spec: {
      Name: spec.name,
      Role: ROLE_NAMES[spec.role],
      Stacks: spec.stacks,
      Allow: spec.allow,
      Limits: {
        Replicas: replicas ?? null,
        NanoCPUs: nanoCpus ?? null,
        MemoryBytes: memoryBytes ?? null,
        VolumeBytes: volumeBytes ?? null,
        Backups: backups ?? null,
        Builds: builds ?? null,
        ExcludeManagers: excludeManagers,
        RequireUserns: requireUserns,
      },
      Endpoints: spec.endpoints,
      ...(spec.sso.length > 0 && { SSO: spec.sso }),
    },
    ...(user.person !== "" && { SignedInAs: user.person }),
    Status: userStatus(user, nowMs),
    Credentials: credentials.map(({ expiresAtMs, keyHash }) => ({
      KeyHash: keyHash,
      ExpiresAt: printUtc(expiresAtMs),
    })),
  };
}
