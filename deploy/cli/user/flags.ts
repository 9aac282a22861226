// The flags of `user create` and `user update`.

import { type Command, Option } from "commander";
import { UINT32_MAX } from "../../../proto/base/integer.ts";
import { parseBytes, parseCpus } from "../../../proto/base/units.ts";
import { GRANT_KINDS } from "../../../proto/model/users/grants.ts";
import { DEFAULT_BUILDS } from "../../../proto/model/users/images.ts";
import { type Limit, type List, UNLIMITED, limitParser, parseRole } from "../../client/operations/user/spec.ts";
import { addSwitch, collect, parseIntegerFlag } from "../options.ts";

const LISTS: Readonly<Record<List, string>> = {
  stack: "stack that the deployer may change or the viewer may see, or a pattern such as 'pr-*'",
  allow: `grant for the deployer, as KIND=VALUE (${GRANT_KINDS.join(", ")})`,
  endpoint: "public address of the managers for the context, as HOST[:PORT]",
  sso: "single sign-on matcher, as email=ADDRESS or group=NAME",
};

export function addSpecFlags(command: Command, mode: "create" | "update"): Command {
  const role = new Option("--role <string>", 'Role ("viewer", "deployer", "admin")').argParser(parseRole);
  command.addOption(role.makeOptionMandatory(mode === "create"));
  for (const [name, help] of Object.entries(LISTS)) {
    command.option(`--${name}${mode === "create" ? "" : "-add"} <list>`, `Add a ${help}`, collect);
    if (mode === "update") command.option(`--${name}-rm <list>`, `Remove a ${help.split(",")[0] ?? ""}`, collect);
  }
  if (mode === "update") command.option("--all-stacks", "Let a viewer see every stack");
  const count = (flag: string): ((text: string) => Limit) =>
    limitParser((text) => parseIntegerFlag(text, { flag, min: 0, max: UINT32_MAX }));
  const total = (what: string): string => `Limit the total ${what} of the deployer's stacks, or "${UNLIMITED}"`;
  command
    .option("--limit-replicas <uint>", total("replicas"), count("--limit-replicas"))
    .option("--limit-cpu <decimal>", total("CPUs"), limitParser(parseCpus))
    .option("--limit-memory <bytes>", total("memory"), limitParser(parseBytes))
    .option("--limit-volume-size <bytes>", total("volume size"), limitParser(parseBytes))
    .option("--limit-backups <uint>", total("backups"), count("--limit-backups"))
    .option(
      "--limit-builds <uint>",
      `Limit the deployer's concurrent builds, or "${UNLIMITED}" for the default of ${DEFAULT_BUILDS}`,
      count("--limit-builds"),
    );
  addSwitch(command, { flag: "--exclude-managers", help: "Keep the deployer's tasks off managers" });
  return addSwitch(command, {
    flag: "--require-userns",
    help: "Run the deployer's tasks in user namespaces (the default if all nodes can)",
  });
}
