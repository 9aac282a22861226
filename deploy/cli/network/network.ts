// `tsswarm network`: defines the subcommands and their flags.

import type { Command } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Json } from "../../docker/json/value.ts";
import { type Context, print, warnAll } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP, collect, collectFilter } from "../options.ts";
import { forEachRef } from "../refs.ts";
import { addDetachFlag } from "../service/options.ts";
import { type ConnectOptions, connect, disconnect } from "./connect.ts";
import { type CreateOptions, createNetwork } from "./create.ts";
import { type DoctorFlags, diagnoseNetworks } from "./doctor.ts";
import { listNetworks } from "./ls.ts";
import { pruneNetworks } from "./prune.ts";
import { addConfirmOption } from "../protected-stacks.ts";

export function addNetwork(command: Command, context: Context): void {
  command
    .command("create")
    .description("Create a network")
    .argument("<network>")
    .option(
      "-d, --driver <string>",
      'Driver to manage the Network: overlay, bridge, macvlan (default "overlay" for scope swarm, else "bridge")',
    )
    .option("--subnet <subnet>", "Subnet in CIDR format that represents a network segment", collect)
    .option("--gateway <address>", "IPv4 or IPv6 Gateway for the subnet", collect)
    .option("--ip-range <range>", "Allocate container ip from a sub-range", collect)
    .option("--ipam-opt <map>", "Set IPAM driver specific options (stored, but without effect)", collect)
    .option("--ipv6", "Enable IPv6 in addition to IPv4")
    .option("--internal", "Restrict external access to the network")
    .option("--attachable", "Enable manual container attachment")
    .option("--ingress", "Create swarm routing-mesh network")
    .option(
      "-o, --opt <option>",
      "Set driver specific options (com.docker.network.driver.mtu=N; overlay: encrypted; macvlan: parent=DEVICE)",
      collect,
    )
    .option("--label <label>", "Set metadata on a network", collect)
    .option("--scope <scope>", "Control the network's scope: swarm (the default on a manager) or local")
    .option("--aux-address <map>", "Reserve addresses on a local network (NAME=ADDRESS)", collect)
    .action((name: string, options: CreateOptions) => createNetwork(context, name, options));

  command
    .command("ls")
    .alias("list")
    .description("List networks")
    .option(
      "-f, --filter <filter>",
      "Provide filter values (dangling, driver, id, label, name, scope, type)",
      collectFilter,
    )
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Do not truncate the output")
    .option("-q, --quiet", "Only display network IDs")
    .action((options: Parameters<typeof listNetworks>[1]) => listNetworks(context, options));

  command
    .command("inspect")
    .description("Display detailed information on one or more networks")
    .argument("<network...>")
    .option("-f, --format <string>", FORMAT_HELP)
    .option("-v, --verbose", "Include services and their tasks")
    .action(async (refs: readonly string[], { format, verbose = false }: { format?: string; verbose?: boolean }) => {
      const networks = await context.networks();
      const get = async (ref: string): Promise<Json> => {
        const { json, warnings } = await networks.inspect(ref, { verbose });
        warnAll(context, warnings);
        return json;
      };
      await inspectObjects(context, { refs, format, get, json: (json) => json });
    });

  addConfirmOption(command.command("rm"), context)
    .alias("remove")
    .description("Remove one or more networks")
    .argument("<network...>")
    .option("-f, --force", "Do not error if the network does not exist")
    .action(async (refs: readonly string[], options: { force?: boolean }) => {
      const networks = await context.networks();
      await forEachRef(context, refs, async (ref) => {
        try {
          await networks.remove(ref);
        } catch (error) {
          if (options.force === true && isSwarmError(error, "NotFound")) return;
          throw error;
        }
        print(context, ref);
      });
    });

  command
    .command("prune")
    .description("Remove all unused networks")
    .option("--filter <filter>", "Provide filter values (label, label!, until)", collectFilter)
    .option("-f, --force", "Do not prompt for confirmation")
    .action((options: Parameters<typeof pruneNetworks>[1]) => pruneNetworks(context, options));

  command
    .command("doctor")
    .description("Check connectivity between all nodes and report problems")
    .option("--format <format>", "Format output: 'table' or 'json'", "table")
    .option("--verbose", "Show every path between nodes")
    .action((options: DoctorFlags) => diagnoseNetworks(context, options));

  addDetachFlag(command.command("connect").description("Connect a service or a container to a network"))
    .argument("<network>")
    .argument("<service>")
    .option("--alias <alias>", "Add network-scoped alias", collect)
    .option("--ip <address>", "IPv4 address (for a service, repeat it for each slot in order)", collect)
    .option("--ip6 <address>", "IPv6 address", collect)
    .option("--link <list>", "Add link to another container", collect)
    .option("--driver-opt <strings>", "Driver options for the network", collect)
    .option("--gw-priority <int>", "Highest gw-priority provides the default gateway")
    .action((network: string, target: string, options: ConnectOptions) =>
      connect(context, { network, target }, options),
    );

  addDetachFlag(command.command("disconnect").description("Disconnect a service or a container from a network"))
    .argument("<network>")
    .argument("<service>")
    .option("-f, --force", "No effect (accepted for Docker compatibility)")
    .action((network: string, target: string, options: ConnectOptions) =>
      disconnect(context, { network, target }, options),
    );
}
