// `tsswarm container inspect`, and `tsswarm inspect`, which tries every kind of object in Docker's order.

import { type Command, Option } from "commander";
import { isSwarmError, notFound } from "../../../proto/base/errors.ts";
import type { Json } from "../../docker/json/value.ts";
import type { ObjectKind } from "../../client/api/system.ts";
import type { Context } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP } from "../options.ts";

const LOCAL_KINDS: readonly ObjectKind[] = ["container", "image", "network", "volume"];
const CLUSTER_KINDS: readonly ObjectKind[] = ["service", "task", "node", "secret", "config"];

interface InspectFlags {
  readonly format?: string;
  readonly size?: boolean;
  readonly type?: ObjectKind;
}

export function addContainerInspect(command: Command, context: Context): void {
  addFlags(command)
    .argument("<container...>")
    .action((refs: readonly string[], flags: InspectFlags) => inspect(context, refs, { ...flags, type: "container" }));
}

export function addInspect(command: Command, context: Context): void {
  addFlags(command)
    .argument("<NAME|ID...>")
    .addOption(
      new Option("--type <string>", "Only inspect objects of this type").choices([...LOCAL_KINDS, ...CLUSTER_KINDS]),
    )
    .action((refs: readonly string[], flags: InspectFlags) => inspect(context, refs, flags));
}

function addFlags(command: Command): Command {
  return command
    .option("-f, --format <string>", FORMAT_HELP)
    .option("-s, --size", "Display total file sizes of containers");
}

function inspect(context: Context, refs: readonly string[], flags: InspectFlags): Promise<void> {
  const get = (ref: string): Promise<Described> => find(context, ref, flags);
  return inspectObjects(context, { refs, format: flags.format, get, json: withGoName });
}

type Described = Readonly<Record<string, Json>>;

async function find(context: Context, ref: string, { size = false, type }: InspectFlags): Promise<Described> {
  const system = await context.system();
  for await (const kind of type === undefined ? availableKinds(context) : [type]) {
    try {
      return await system.inspect(kind, ref, { size });
    } catch (error) {
      // An invalid image reference may still name another kind of object.
      const isAbsent = isSwarmError(error, "NotFound") || (kind === "image" && isSwarmError(error, "InvalidArgument"));
      if (type !== undefined || !isAbsent) throw error;
    }
  }
  throw notFound(`No such object: ${ref}`);
}

async function* availableKinds(context: Context): AsyncGenerator<ObjectKind> {
  yield* (await context.isLimitedUser()) ? (["network"] as const) : LOCAL_KINDS;
  if (await (await context.system()).isManager()) yield* CLUSTER_KINDS;
}

/** Docker's templates accept `.ID` for `.Id`. The alias is hidden from JSON output. */
function withGoName(object: Described): Json {
  return "Id" in object ? Object.defineProperty({ ...object }, "ID", { value: object["Id"] }) : object;
}
