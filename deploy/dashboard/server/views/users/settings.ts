// A user's settings and quotas as text. Pure.

import { UINT32_MAX, parseInteger } from "../../../../../proto/base/integer.ts";
import { parseBytes, parseCpus, printBytes, printCpus } from "../../../../../proto/base/units.ts";
import type { QuotaUse, UserLimits } from "../../../../../proto/gen/users.ts";
import { DEFAULT_BUILDS } from "../../../../../proto/model/users/images.ts";
import { type NormalizedUser, ROLE_NAMES } from "../../../../../proto/model/users/user.ts";
import type { UserChange } from "../../../../client/operations/user/spec.ts";
import { type Quota, type QuotaRow, USER_QUOTAS, type UserSettings, keysOf } from "../../../api/users.ts";

interface QuotaField {
  readonly key: keyof QuotaUse | "builds";
  readonly option: keyof UserChange;
  readonly parse: (text: string) => number;
  readonly print: (amount: number) => string;
}

const COUNT = { parse: (text: string) => parseInteger(text, "number", { min: 0, max: UINT32_MAX }), print: String };
const BYTES = { parse: parseBytes, print: printBytes };

export const QUOTA_FIELDS: Readonly<Record<Quota, QuotaField>> = {
  "limit-replicas": { key: "replicas", option: "limitReplicas", ...COUNT },
  "limit-cpu": { key: "nanoCpus", option: "limitCpu", parse: parseCpus, print: printCpus },
  "limit-memory": { key: "memoryBytes", option: "limitMemory", ...BYTES },
  "limit-volume-size": { key: "volumeBytes", option: "limitVolumeSize", ...BYTES },
  "limit-backups": { key: "backups", option: "limitBackups", ...COUNT },
  "limit-builds": { key: "builds", option: "limitBuilds", ...COUNT },
};

export function settingsOf({ allow, limits, role, sso, stacks }: NormalizedUser["spec"]): UserSettings {
  const quotas = Object.entries(QUOTA_FIELDS).map(
    ([name, { key, print }]) => [name, limits[key] === undefined ? "" : print(limits[key])] as const,
  );
  return {
    role: ROLE_NAMES[role],
    sso: sso.join("\n"),
    stack: stacks.join("\n"),
    allow: allow.join("\n"),
    ...Object.fromEntries(quotas),
    "exclude-managers": limits.excludeManagers ? "on" : "",
    "require-userns": limits.requireUserns ? "on" : "",
  };
}

export function quotaRows(limits: UserLimits, use: QuotaUse | undefined): readonly QuotaRow[] {
  return keysOf(USER_QUOTAS).map((name) => {
    const [label, { key, print }] = [USER_QUOTAS[name], QUOTA_FIELDS[name]];
    const [used, limit] = key === "builds" ? [undefined, limits.builds ?? DEFAULT_BUILDS] : [use?.[key], limits[key]];
    if (limit === undefined)
      return { label, text: used === undefined || used === 0 ? "Unlimited" : `${print(used)}, unlimited` };
    if (used === undefined) return { label, text: `Up to ${print(limit)}` };
    return { label, text: `${print(used)} of ${print(limit)}`, share: used / limit };
  });
}
