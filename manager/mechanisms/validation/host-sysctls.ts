// Rejects network sysctls for services on the host network, where they would change the node itself.

import { HOST_DRIVER } from "../../../proto/model/network/driver.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isNetworkSysctl } from "../../../proto/model/task/sysctl.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "./fields.ts";

/**
 * Throws InvalidArgument for a sysctl that the current spec (`before`) does not already have. One that was accepted
 * earlier may stay, and nodes ignore it. Both specs must refer to networks by ID.
 */
export function checkHostSysctls(view: ReadTx, spec: NormalizedServiceSpec, before?: NormalizedServiceSpec): void {
  if (!isOnHost(view, spec)) return;
  const { sysctls } = spec.task.container;
  const kept = before !== undefined && isOnHost(view, before) ? before.task.container.sysctls : {};
  const name = Object.keys(sysctls).find((each) => isNetworkSysctl(each) && kept[each] !== sysctls[each]);
  if (name === undefined) return;
  throw fieldError(
    "task.container.sysctls",
    `sysctl ${JSON.stringify(name)} is not allowed on network host: it would change every node; set it on the nodes themselves`,
  );
}

function isOnHost(view: ReadTx, { task }: NormalizedServiceSpec): boolean {
  return task.networks.some(({ target }) => view.networks.get(target)?.spec.driver === HOST_DRIVER);
}
