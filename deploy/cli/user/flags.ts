// The flags of `user create` and `user update`, and how they change a user's specification. The managers validate it.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { UINT32_MAX } from "../../../proto/base/integer.ts";
import { parseBytes, parseCpus } from "../../../proto/base/units.ts";
import { UserLimits, UserRole } from "../../../proto/gen/users.ts";
import { normalizeEndpoint } from "../../../proto/model/users/endpoints.ts";
import { GRANT_KINDS } from "../../../proto/model/users/grants.ts";
import { DEFAULT_BUILDS } from "../../../proto/model/users/images.ts";
import { normalizeGrant } from "../../../proto/model/users/normalize-grant.ts";
import { type NormalizedUser, ROLE_NAMES } from "../../../proto/model/users/user.ts";
import { addSwitch, collect, parseIntegerFlag } from "../options.ts";

type Spec = NormalizedUser["spec"];
type Limit = number | typeof UNLIMITED;

const UNLIMITED = "unlimited";

type List = "stack" | "allow" | "endpoint";

const LISTS: Readonly<Record<List, { readonly help: string; readonly normalize: (text: string) => string }>> = {
  stack: { help: "stack that the deployer may change, or a pattern such as 'pr-*'", normalize: (text: string) => text },
  allow: { help: `grant for the deployer, as KIND=VALUE (${GRANT_KINDS.join(", ")})`, normalize: normalizeGrant },
  endpoint: { help: "public address of the managers for the context, as HOST[:PORT]", normalize: normalizeEndpoint },
};

export type SpecOptions = { readonly [Name in `${List}${"" | "Add" | "Rm"}`]?: readonly string[] } & {
  readonly role?: UserRole;
  readonly limitReplicas?: Limit;
  readonly limitCpu?: Limit;
  readonly limitMemory?: Limit;
  readonly limitVolumeSize?: Limit;
  readonly limitBackups?: Limit;
  readonly limitBuilds?: Limit;
  readonly excludeManagers?: boolean;
  readonly requireUserns?: boolean;
};

export function addSpecFlags(command: Command, mode: "create" | "update"): Command {
  const role = new Option("--role <string>", 'Role ("viewer", "deployer", "admin")').argParser(parseRole);
  command.addOption(role.makeOptionMandatory(mode === "create"));
  for (const [name, { help }] of Object.entries(LISTS)) {
    command.option(`--${name}${mode === "create" ? "" : "-add"} <list>`, `Add a ${help}`, collect);
    if (mode === "update") command.option(`--${name}-rm <list>`, `Remove a ${help.split(",")[0] ?? ""}`, collect);
  }
  const count = (flag: string): ((text: string) => Limit) =>
    limit((text) => parseIntegerFlag(text, { flag, min: 0, max: UINT32_MAX }));
  const total = (what: string): string => `Limit the total ${what} of the deployer's stacks, or "${UNLIMITED}"`;
  command
    .option("--limit-replicas <uint>", total("replicas"), count("--limit-replicas"))
    .option("--limit-cpu <decimal>", total("CPUs"), limit(parseCpus))
    .option("--limit-memory <bytes>", total("memory"), limit(parseBytes))
    .option("--limit-volume-size <bytes>", total("volume size"), limit(parseBytes))
    .option("--limit-backups <uint>", total("backups"), count("--limit-backups"))
    .option(
      "--limit-builds <uint>",
      `Limit the deployer's concurrent builds, or "${UNLIMITED}" for the default of ${DEFAULT_BUILDS}`,
      count("--limit-builds"),
    );
  addSwitch(command, { flag: "--exclude-managers", help: "Keep the deployer's tasks off managers" });
  return addSwitch(command, { flag: "--require-userns", help: "Run the deployer's tasks in user namespaces" });
}

/** Throws InvalidArgument if an entry to remove is missing, so that a typing error never leaves access in place. */
export function changedSpec(before: Spec, options: SpecOptions): Spec {
  const role = options.role ?? before.role;
  const edited = (list: List, entries: readonly string[]): readonly string[] => {
    const { normalize } = LISTS[list];
    const removed = (options[`${list}Rm`] ?? []).map(normalize);
    const missing = removed.find((entry) => !entries.includes(entry));
    if (missing !== undefined)
      throw invalid(
        `--${list}-rm ${missing}: user ${before.name} has ${entries.length === 0 ? "none" : `only ${entries.join(", ")}`}`,
      );
    const kept = role === UserRole.DEPLOYER || list === "endpoint" ? entries : [];
    return [...kept.filter((entry) => !removed.includes(entry)), ...(options[list] ?? options[`${list}Add`] ?? [])];
  };
  const limits = role === UserRole.DEPLOYER ? before.limits : UserLimits.create();
  const capped = (given: Limit | undefined, stored: number | undefined): number | undefined =>
    given === UNLIMITED ? undefined : (given ?? stored);
  return {
    ...before,
    role,
    stacks: edited("stack", before.stacks),
    allow: edited("allow", before.allow),
    endpoints: edited("endpoint", before.endpoints),
    limits: {
      replicas: capped(options.limitReplicas, limits.replicas),
      nanoCpus: capped(options.limitCpu, limits.nanoCpus),
      memoryBytes: capped(options.limitMemory, limits.memoryBytes),
      volumeBytes: capped(options.limitVolumeSize, limits.volumeBytes),
      backups: capped(options.limitBackups, limits.backups),
      builds: capped(options.limitBuilds, limits.builds),
      excludeManagers: options.excludeManagers ?? limits.excludeManagers,
      requireUserns: options.requireUserns ?? limits.requireUserns,
    },
  };
}

function parseRole(text: string): UserRole {
  const role = Object.values(UserRole).find((each) => ROLE_NAMES[each] === text);
  if (role === undefined) throw invalid("expected viewer, deployer or admin");
  return role;
}

/** Rejects 0, which means "unlimited" for a service but reads as "nothing" here. */
function limit(parse: (text: string) => number): (text: string) => Limit {
  return (text) => {
    const value = text === UNLIMITED ? text : parse(text);
    if (value === 0) throw invalid(`expected more than 0, or "${UNLIMITED}"`);
    return value;
  };
}
