// A deployer cannot choose a node, so their volume commands act on their stacks' volumes in the whole cluster.

import { notFound } from "../../../proto/base/errors.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import { type LocalService, RemoveVolumeRequest_Scope as Scope, Volume } from "../../../proto/gen/local.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { requireSimplePatterns } from "../../../proto/model/users/patterns.ts";
import { denied } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { selectVolumes } from "../../../proto/model/volume/filters.ts";
import { VOLUME_DRIVER } from "../../../proto/model/volume/volume.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { collectPages, paginate } from "../../../proto/rpc/pages.ts";

export function deployerVolumes(
  control: Handlers<ControlService>,
  user: NormalizedUser,
): Pick<Handlers<LocalService>, "inspectVolume" | "listVolumes" | "removeVolume"> {
  const list = async (name: string, context: CallContext): Promise<readonly Volume[]> => {
    const { volumes } = await collectPages(control.listStackVolumes({ name, stack: "" }, context));
    return volumes.map(({ stack, users, ...rest }) => ({
      ...Volume.create(),
      ...rest,
      driver: VOLUME_DRIVER,
      labels: { [STACK_LABEL]: stack },
      containers: users.length,
    }));
  };
  return {
    async *listVolumes({ filters }, context) {
      requireSimplePatterns(user, filters);
      for (const volumes of paginate(selectVolumes(await list("", context), filters), Volume)) yield { volumes };
    },
    async inspectVolume({ name }, context) {
      const [volume] = await list(name, context);
      if (volume?.name !== name) throw notFound(`get ${name}: no such volume in the stacks of user ${user.spec.name}`);
      return { volume };
    },
    async removeVolume({ name, scope }, context) {
      if (scope === Scope.THIS_NODE)
        throw denied(user, "may not remove only one node's copy: omit --local to remove all copies");
      await control.removeStackVolume({ name, stack: "" }, context);
      return {};
    },
  };
}
