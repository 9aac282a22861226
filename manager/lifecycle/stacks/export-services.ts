// Turns stored specs into the services of a stack that can be deployed, for a release or for a stack in the trash.

import type { StackVersion } from "../../../proto/gen/stack-versions.ts";
import type { StackService } from "../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { mapReferences } from "../../mechanisms/secret-store/references.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { withNetworkNames } from "../services/networks.ts";

/** A deploy refers to networks, secrets and configs by name. Specs do not have the order, so the release gives it. */
export function exportServices(
  view: ReadTx,
  specs: readonly NormalizedServiceSpec[],
  release: Pick<StackVersion, "services"> | undefined,
): readonly StackService[] {
  const names = new Set(specs.map(({ name }) => name));
  return specs.map((spec) => {
    const { dependsOn = [], preDeploy = false } = release?.services.find(({ name }) => name === spec.name) ?? {};
    const named = mapReferences(withNetworkNames(view, spec), (each) => ({ ...each, id: "", version: 0 }));
    return { spec: named, preDeploy, dependsOn: dependsOn.filter(({ service }) => names.has(service)) };
  });
}
