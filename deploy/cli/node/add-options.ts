// The flags of `tsswarm node add`.

import type { Command } from "commander";
import { parseDuration } from "../../../proto/base/units.ts";
import { parsePair } from "../../../proto/fields/text-forms.ts";
import { checkAddress } from "../../client/operations/node/add/request.ts";
import { collect, validatedBy } from "../options.ts";
import { availabilityOf } from "../swarm/swarm.ts";
import { roleOf } from "./update.ts";

export interface AddOptions {
  readonly package?: string;
  readonly role?: "worker" | "manager";
  readonly label?: readonly string[];
  readonly availability?: string;
  readonly advertiseAddr?: string;
  readonly listenAddr?: string;
  readonly dataPathAddr?: string;
  readonly timeout: string;
}

export function addFlags(command: Command): Command {
  const address = validatedBy(checkAddress);
  return command
    .option("--package <file>", "The .deb, .rpm or .tar.gz file to install, unless tsswarm is already installed")
    .option("--role <string>", 'Role of the node ("worker", "manager") (default "worker")', validatedBy(roleOf))
    .option("--label <list>", 'Add a node label ("key=value")', (text: string, previous?: readonly string[]) =>
      collect(validatedBy(parsePair)(text), previous),
    )
    .option(
      "--availability <string>",
      'Availability of the node ("active", "pause", "drain") (default "active")',
      validatedBy(availabilityOf),
    )
    .option("--advertise-addr <string>", 'Advertised address (format: "<ip|interface>[:port]")', address)
    .option("--listen-addr <node-addr>", 'Listen address (format: "<ip|interface>[:port]")', address)
    .option(
      "--data-path-addr <string>",
      'Address or interface to use for data path traffic (format: "<ip|interface>")',
      address,
    )
    .option("--timeout <duration>", "How long to wait for the node to become ready", validatedBy(parseDuration), "2m");
}
