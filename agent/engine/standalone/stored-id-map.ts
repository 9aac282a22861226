// Stores the range of a container's user namespace as an invalid device rule. Releases before 0.3.0 would ignore a new
// field and run the container as the host's root. They keep this rule, and report it instead of starting the container.

import type { IdMap } from "../../../native/index.ts";
import type { NormalizedConfig } from "../types.ts";

const RULE = /^a user namespace \((\d+):(\d+):(\d+)\) needs tsswarm 0\.3\.0 or later$/;

export function withStoredIdMap(config: NormalizedConfig, idMap: IdMap | undefined): NormalizedConfig {
  if (idMap === undefined) return config;
  const rule = `a user namespace (${idMap.uid}:${idMap.gid}:${idMap.size}) needs tsswarm 0.3.0 or later`;
  return { ...config, options: { ...config.options, deviceRules: [rule, ...config.options.deviceRules] } };
}

export function readIdMap(config: NormalizedConfig): { readonly config: NormalizedConfig; readonly idMap?: IdMap } {
  const [first = "", ...deviceRules] = config.options.deviceRules;
  const found = RULE.exec(first);
  if (found === null) return { config };
  const idMap = { uid: Number(found[1]), gid: Number(found[2]), size: Number(found[3]) };
  return { config: { ...config, options: { ...config.options, deviceRules } }, idMap };
}
