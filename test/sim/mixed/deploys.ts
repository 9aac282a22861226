// Deploys new releases of the stack.

import { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { LOCAL } from "../../support/network-control.ts";
import type { Command, Feature, World } from "./feature.ts";
import { STACK, stackServices } from "./stack.ts";

export function deploys({ trace }: World, configure: NonNullable<Feature["configure"]>): Feature {
  let releases = 0;
  const deploy: Command = async ({ control }) => {
    const image = `good:${(releases += 1)}`;
    const services = stackServices().map(({ task, ...spec }) => ({
      ...StackService.create(),
      spec: configure({ ...spec, task: { ...task, container: { ...task.container, image } } }),
    }));
    trace(`deploy ${image}`);
    const stack = { ...StackSpec.create({ name: STACK }), services };
    await collectPages(
      control.deployStack(stackMessages(stack, { requestId: `r${releases}`, timeoutMs: 40_000 }), LOCAL),
    );
  };
  return {
    commands: [deploy],
    repair: deploy,
    phases: { "update: updating": (view) => view.services.all().some((each) => isUpdateInProgress(each.updateStatus)) },
  };
}
