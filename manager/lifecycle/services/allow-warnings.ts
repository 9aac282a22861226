// Warns when other containers can reach a service's tasks without passing the allow-list or authentication of its
// route.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isRestricted, taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import { guardOf } from "../../mechanisms/routing/protection/bypasses.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function allowListWarnings(view: Pick<ReadTx, "clusters">, spec: NormalizedServiceSpec): WarningText[] {
  const route = taskRoutesOf(spec).find(isRestricted);
  if (route === undefined || view.clusters.all()[0]?.spec.networkIsolation === true) return [];
  return [
    asWarning(
      "route-without-isolation",
      `network isolation is off, so other containers can bypass ${guardOf(route)} and forge X-Forwarded-For: run "tsswarm swarm update --network-isolation"`,
    ),
  ];
}
