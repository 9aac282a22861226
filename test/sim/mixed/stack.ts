// The stack that all features of the mixed workload act on.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { local, singleCopy, specOf } from "../../support/clusters/volume-cluster.ts";

export const STACK = "app";
/** Has no volume. */
export const WEB = "app_web";
/** Has one task and the replicated volume. */
export const DB = "app_db";
/** Has two tasks that read that volume. */
export const READER = "app_reader";
export const REPLICATED = "app_data";
/** The last two are plain, and belong to the same task. */
export const VOLUMES: readonly string[] = [REPLICATED, "app_files", "app_index-1"];
/** A second stack, whose deploys send files. */
export const PROJECT = "blog";
export const PROJECT_VOLUME = "blog_site";
/** A stack that is removed, restored and rewound, and one that gets copies of its data. */
export const WIKI = "wiki";
export const STAGING = "staging";
export const UNDO_VOLUMES: readonly [string, string] = ["wiki_data", "staging_data"];

export function stackServices(): readonly NormalizedServiceSpec[] {
  // The data changes its node, so write-checks.ts follows it instead of hosts.ts.
  const stateful = { labels: { exempt: "empty" }, constraints: ["node.labels.fit!=no"] };
  const data = singleCopy(REPLICATED, { volumeOptions: { size: "1G", replicas: "2" } });
  return [
    specOf(WEB, [], { replicas: 2 }),
    specOf(DB, [data], stateful),
    specOf(READER, [{ ...data, readOnly: true }], { replicas: 2 }),
    specOf("app_sidecar", [], { follows: [DB] }),
    specOf("app_vpn", []),
    specOf("app_files", [local("app_files"), local("app_index-{{.Task.Slot}}")], { ...stateful, follows: ["app_vpn"] }),
  ];
}
