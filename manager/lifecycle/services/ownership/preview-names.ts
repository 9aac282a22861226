// Keeps a preview's DNS names apart from those of other stacks. A stack file makes each service's key an alias on all
// its networks, so on a shared one a preview's "db" would answer for production's, and the reverse.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { ServiceSpec } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import type { NormalizedNetwork } from "../../../../proto/model/objects.ts";
import { includesStackName } from "../../../../proto/model/service/stack-name.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "./stack-members.ts";

/** Undefined for the stack's own network, which may not exist yet. */
export function sharedNetwork(
  view: ReadTx,
  { stack, target }: Readonly<Record<"stack" | "target", string>>,
): NormalizedNetwork | undefined {
  const network = view.networks.get(target) ?? view.networks.byName(target)[0];
  return network === undefined || belongsTo(network.spec, stack) ? undefined : network;
}

/**
 * Drops the aliases on shared networks, and puts those networks last, because a lookup searches them in order. Throws
 * FailedPrecondition if a service would then look for one of its peers among the other stacks' services.
 */
export function withPreviewNames(view: ReadTx, preview: StackSpec): StackSpec {
  const { name: stack } = preview;
  const isShared = (target: string): boolean => sharedNetwork(view, { stack, target }) !== undefined;
  const networksOf = (spec: ServiceSpec | undefined): readonly string[] =>
    spec?.task?.networks.map(({ target }) => target) ?? [];
  const services = preview.services.map((service) => {
    const { spec } = service;
    if (spec?.task === undefined) return service;
    const { own = [], shared = [] } = Object.groupBy(spec.task.networks, ({ target }) =>
      isShared(target) ? "shared" : "own",
    );
    const confined = shared.map((attachment) => {
      const { aliases, target } = attachment;
      const kept = aliases.filter((alias) => includesStackName(alias, stack));
      const isCutOff = (peer: ServiceSpec | undefined): boolean =>
        peer !== spec &&
        networksOf(peer).includes(target) &&
        !own.some((each) => networksOf(peer).includes(each.target));
      const peer = kept.length === aliases.length ? undefined : preview.services.find((each) => isCutOff(each.spec));
      if (peer !== undefined)
        throw preconditionError(
          `service ${peer.spec?.name ?? ""} reaches ${spec.name} only on the shared network ${target}, where a stack that expires has no aliases and could reach another stack's service instead: also put both on the network default`,
        );
      return { ...attachment, aliases: kept };
    });
    return { ...service, spec: { ...spec, task: { ...spec.task, networks: [...own, ...confined] } } };
  });
  return { ...preview, services };
}
