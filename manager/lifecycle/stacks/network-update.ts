// Changes the settings of an existing network that no node depends on: `attachable`, and Compose's project label.

import { defined } from "../../../proto/base/assert.ts";
import { notFound } from "../../../proto/base/errors.ts";
import type { NetworkSpec } from "../../../proto/gen/specs.ts";
import { COMPOSE_PROJECT_LABEL, type NormalizedStep } from "../../../proto/model/service/stack.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

/** Returns `spec` with those of the requested settings that can be changed. */
export function updatedNetwork(spec: NetworkSpec, { attachable, labels }: Changeable): NetworkSpec {
  const { [COMPOSE_PROJECT_LABEL]: _, ...others } = spec.labels;
  const project = labels[COMPOSE_PROJECT_LABEL];
  return {
    ...spec,
    attachable,
    labels: project === undefined ? others : { ...others, [COMPOSE_PROJECT_LABEL]: project },
  };
}

type Changeable = Pick<NetworkSpec, "attachable" | "labels">;

/** Returns the previous settings. With these as the step's network, a second call undoes the first. */
export function updateNetwork(tx: WriteTx, step: NormalizedStep): NetworkSpec {
  const network = tx.networks.get(step.objectId);
  if (network === undefined) throw notFound(`network ${step.name} was removed during the deploy: deploy again`);
  const spec = updatedNetwork(network.spec, defined(step.network, "the spec of a step's network"));
  tx.networks.update({ ...network, spec });
  return network.spec;
}
