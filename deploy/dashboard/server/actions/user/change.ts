// Turns the difference between two sets of a user's settings into a request, flags and the lines of a plan. Pure.

import { errorText, invalid } from "../../../../../proto/base/errors.ts";
import {
  type Limit,
  UNLIMITED,
  type UserChange,
  limitParser,
  parseRole,
} from "../../../../client/operations/user/spec.ts";
import {
  type Quota,
  USER_LISTS,
  USER_QUOTAS,
  USER_SWITCHES,
  type UserEdit,
  type UserSetting,
  entriesIn,
  keysOf,
} from "../../../api/users.ts";
import { QUOTA_FIELDS } from "../../views/users/settings.ts";

export const LABELS: Readonly<Record<UserSetting, string>> = {
  role: "Role",
  ...USER_LISTS,
  ...USER_QUOTAS,
  ...USER_SWITCHES,
};

type Sides = Pick<UserEdit, "before" | "after">;

function difference({ after, before }: Sides, name: UserSetting): Record<"added" | "removed", readonly string[]> {
  const [from, to] = [new Set(entriesIn(before[name])), new Set(entriesIn(after[name]))];
  return { added: [...to].filter((entry) => !from.has(entry)), removed: [...from].filter((entry) => !to.has(entry)) };
}

export function changeLines(sides: Sides): readonly string[] {
  return keysOf(LABELS).flatMap((name) => {
    const [label, { added, removed }] = [LABELS[name], difference(sides, name)];
    return [...removed.map((entry) => `- ${label}: ${entry}`), ...added.map((entry) => `+ ${label}: ${entry}`)];
  });
}

/** Throws InvalidArgument. */
export function requestOf(edit: UserEdit): { readonly change: UserChange; readonly flags: readonly string[] } {
  const { after, before, kind } = edit;
  const isChanged = (name: UserSetting): boolean => (after[name] ?? "") !== (before[name] ?? "");
  const change: UserChange = {};
  const flags: string[] = [];
  const add = (flag: string, values: readonly string[], part: UserChange): void => {
    flags.push(...values.map((value) => `--${flag}=${value}`));
    if (values.length > 0) Object.assign(change, part);
  };
  const { role = "" } = after;
  if (isChanged("role")) add("role", [role], { role: parseRole(role) });
  // Any other role drops a deployer's settings, but a viewer keeps the stacks.
  const isDeployer = role === "deployer";
  const hasStacks = role === "viewer" && entriesIn(after.stack).length > 0;
  // The form submits a viewer without stacks only after the choice "All stacks".
  if (role === "viewer" && !hasStacks && entriesIn(before.stack).length > 0) {
    flags.push("--all-stacks");
    Object.assign(change, { allStacks: true });
  }
  const lists = keysOf(USER_LISTS).filter((name) => isDeployer || name === "sso" || (name === "stack" && hasStacks));
  for (const name of lists) {
    const { added, removed } = difference(edit, name);
    if (kind === "user-create") add(name, added, { [name]: added });
    else add(`${name}-add`, added, { [`${name}Add`]: added });
    add(`${name}-rm`, removed, { [`${name}Rm`]: removed });
  }
  if (!isDeployer) return { change, flags };
  for (const name of keysOf(USER_QUOTAS).filter(isChanged)) {
    const text = (after[name] ?? "") || UNLIMITED;
    add(name, [text], { [QUOTA_FIELDS[name].option]: parseQuota(name, text) });
  }
  for (const name of keysOf(USER_SWITCHES).filter(isChanged)) {
    const isOn = after[name] === "on";
    add(name, [String(isOn)], name === "require-userns" ? { requireUserns: isOn } : { excludeManagers: isOn });
  }
  return { change, flags };
}

function parseQuota(name: Quota, text: string): Limit {
  try {
    return limitParser(QUOTA_FIELDS[name].parse)(text);
  } catch (error) {
    throw invalid(`${LABELS[name]}: ${errorText(error)}`);
  }
}
