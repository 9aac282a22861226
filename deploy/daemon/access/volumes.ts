// A deployer cannot choose a node, so their volume commands act on their stacks' volumes in the whole cluster.

import { notFound, preconditionError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import { type LocalService, RemoveVolumeRequest_Scope as Scope, Volume } from "../../../proto/gen/local.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { requireSimplePatterns } from "../../../proto/model/users/patterns.ts";
import { denied } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { selectVolumes } from "../../../proto/model/volume/filters.ts";
import { hostsWithCopy } from "../../../proto/model/volume/listed-copies.ts";
import { VOLUME_DRIVER } from "../../../proto/model/volume/volume.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { collectPages, paginate } from "../../../proto/rpc/pages.ts";

const HOSTS_MAX = 5;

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
  const checkOnlyCopy = async (name: string, context: CallContext): Promise<void> => {
    const [own] = await list(name, context);
    // The removal rejects a volume that is in use or not the user's, and no flag would help with those.
    if (own?.name !== name || own.containers > 0) return;
    const { volumes } = await collectPages(control.listClusterVolumes({ filters: [], sizes: false }, context));
    const hosts = hostsWithCopy(volumes, name);
    if (hosts.length > 1)
      throw preconditionError(
        `remove ${name}: the volume has copies on ${shortList(hosts, HOSTS_MAX)}: "tsswarm volume rm --cluster ${name}" removes them all`,
      );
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
    async removeVolume({ name, scope = Scope.ONLY_COPY }, context) {
      if (scope === Scope.THIS_NODE)
        throw denied(user, "may not remove only one node's copy: use --cluster to remove all copies");
      if (scope === Scope.ONLY_COPY) await checkOnlyCopy(name, context);
      await control.removeStackVolume({ name, stack: "" }, context);
      return {};
    },
  };
}
