// `tsswarm logout`: removes a registry's stored credentials.

import type { Command } from "commander";
import { removeCredentials } from "../../docker/credentials/credentials.ts";
import { keyOf, registryOf } from "../../docker/credentials/registry-name.ts";
import { type Context, print } from "../context.ts";
import { removeClusterCredentials } from "./cluster-credentials.ts";
import { credentialStoreOptions, warnOfEnvironment } from "./stored-credentials.ts";

export function addLogout(command: Command, context: Context): void {
  command
    .description("Log out from a registry.\nDefaults to Docker Hub if no server is specified.")
    .argument("[SERVER]")
    .option("--cluster", "Also remove the credentials from the cluster")
    .action(async (server: string | undefined, options: { readonly cluster?: boolean }) => {
      const registry = registryOf(server ?? "");
      warnOfEnvironment(context);
      if (options.cluster === true) await removeClusterCredentials(context, registry);
      print(context, `Removing login credentials for ${keyOf(registry)}`);
      await removeCredentials(registry, credentialStoreOptions(context));
    });
}
