// Registers the calls for the cluster's registry credentials.

import { type RegistryLoginDeps, setRegistryLogin, listRegistryLogins, removeRegistryLogin } from "./credentials.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { paged } from "../../mechanisms/calls/handlers.ts";

export function handlers(deps: RegistryLoginDeps & { readonly clock: Clock }): FeatureHandlers {
  const { clock, store } = deps;
  return {
    setRegistryLogin: (request, context) => setRegistryLogin(deps, request, context),
    listRegistryLogins: paged(clock, (request, context) => listRegistryLogins(store.view(), request, context)),
    removeRegistryLogin: ({ ref }) => removeRegistryLogin(deps, ref),
  };
}
