// Confines a deployer to the volumes that they could mount and that have the label of one of their stacks.

import { isGranted } from "../../../proto/model/users/grants.ts";
import { denied, ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import type { ControlDeps } from "../create-control.ts";
import { removeStackVolume } from "../../lifecycle/volumes/remove.ts";
import { type VolumeSelection, listStackVolumes } from "../../lifecycle/stacks/volumes.ts";
import { Scope } from "../../lifecycle/users/scope/scope.ts";
import { scopedView } from "../../lifecycle/users/scope/scoped-view.ts";
import { Review } from "./review.ts";

/** `deps.store` is unguarded, because the user is checked in each transaction. */
export function ownVolumes(
  deps: ControlDeps,
  caller: NormalizedUser,
): Pick<ClusterControl, "listStackVolumes" | "removeStackVolume"> {
  const { clock, store } = deps;
  const ownedIn: VolumeSelection["ownedIn"] = (view) => {
    const { names, user } = new Review(view, caller);
    return ({ name, shared, stack = names.stackOf(name) }) =>
      !shared &&
      ownsStack(user, stack) &&
      (name.startsWith(`${stack}_`) || isGranted(user, { kind: "volume", value: name }));
  };
  return {
    listStackVolumes: (request, { signal }) =>
      yieldBetweenPages(listStackVolumes(store.view(), { ...request, ownedIn }), { clock, signal }),
    removeStackVolume: async (request, { signal }) => {
      const copies = scopedView(new Scope(store.view(), caller)).volumes.byName(request.name);
      if (copies.length > 0 && !copies.some(ownedIn(store.view())))
        throw denied(
          caller,
          `may not remove volume ${request.name}, which is not a local volume of their stacks: that requires the admin role`,
        );
      return removeStackVolume(deps, { ...request, anyOwner: false, ownedIn }, signal);
    },
  };
}
