// The --network flag of services, and the mapping between network names and IDs.

import { parseCsvFields } from "../../../../proto/base/csv.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { parsePair } from "../../../../proto/fields/text-forms.ts";
import { NetworkAttachmentConfig } from "../../../../proto/gen/specs.ts";
import type { Context } from "../../context.ts";
import type { FlagValues, ListFlag } from "./types.ts";

export const NETWORKS: ListFlag<NetworkAttachmentConfig> = {
  name: "network",
  type: "network",
  one: "a network",
  help: "Network attachments (NAME, or name=NAME[,alias=ALIAS][,ip=ADDRESS]; repeat ip= for each slot)",
  parse: (text) => [parseNetwork(text)],
  get: (spec) => spec.task.networks,
  set: (spec, networks) => ({ ...spec, task: { ...spec.task, networks } }),
  key: (attachment) => attachment.target,
};

/** "web", or "name=web,alias=db,ip=10.0.0.9". Throws InvalidArgument. */
export function parseNetwork(text: string): NetworkAttachmentConfig {
  if (!text.includes("=")) return NetworkAttachmentConfig.create({ target: text });
  const attachment = { target: "", aliases: [] as string[], addresses: [] as string[] };
  const options: (readonly [string, string])[] = [];
  for (const { key, value = "" } of parseCsvFields(text)) {
    switch (key) {
      case "name":
        attachment.target = value;
        break;
      case "alias":
        attachment.aliases.push(value);
        break;
      case "ip":
        attachment.addresses.push(value);
        break;
      case "driver-opt":
        options.push(parsePair(value));
        break;
      default:
        throw invalid(
          `invalid network "${text}": invalid field key ${key}; valid keys are name, alias, ip and driver-opt`,
        );
    }
  }
  if (attachment.target === "")
    throw invalid(`invalid network "${text}": the name of the network is missing (name=NAME)`);
  return { ...NetworkAttachmentConfig.create(), ...attachment, driverOptions: Object.fromEntries(options) };
}

/** Resolves the values of --network-rm to IDs, because services store IDs and users type names. */
export async function withNetworkIds(context: Context, given: FlagValues): Promise<FlagValues> {
  const { networkRm } = given;
  if (!Array.isArray(networkRm)) return given;
  const control = await context.control();
  const ids = networkRm.map(async (ref: unknown) => {
    const { network } = await control.getNetwork({ ref: String(ref) }, { signal: context.signal });
    return network?.id ?? "";
  });
  return { ...given, networkRm: await Promise.all(ids) };
}
