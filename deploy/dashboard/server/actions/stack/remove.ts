// Removes a stack, after naming what is lost and what stays.

import { notFound } from "../../../../../proto/base/errors.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { expiryStatusOf } from "../../../../../proto/model/service/expiry.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { removalWarnings } from "../../../../../proto/model/volume/schedule-end.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import { deployedServices } from "../../../../client/operations/stack/deployed.ts";
import { listExpiries } from "../../../../client/operations/stack/expiry.ts";
import { removeStack } from "../../../../client/operations/stack/stop.ts";
import type { StopAction } from "../../../api/stack-files.ts";
import { volumeNames } from "../../views/stacks.ts";
import { text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { readStack } from "../target.ts";
import { reporter } from "./progress.ts";

const LOSS =
  "Whatever the containers wrote outside volumes and bind mounts is deleted for good. The stack itself, with its secrets and releases, goes to the trash, unless it was created with an expiry.";

export const REMOVE_STACK: ActionHandler<StopAction> = {
  writes: ["removeStack"],
  parse: (fields) => ({ kind: "remove-stack", stack: text(fields["stack"], "stack name") }),
  read: readStack,
  command: ({ stack }) => ({ words: ["stack", "rm"], target: stack }),
  plan: async ({ client }, { stack }) => {
    const services = await deployedServices(client, stack);
    const changes = [...removals("service", services), ...(await otherRemovals(client, stack))];
    if (changes.length === 0) throw notFound(`nothing found in stack: ${stack}`);
    const volumes = volumeNames(services).join(", ");
    const kept =
      volumes === ""
        ? ""
        : `These volumes stay${(await expires(client, stack)) ? " only until the stack expires" : ""}: ${volumes}. `;
    return {
      changes,
      loss: { name: stack, text: LOSS },
      note: `${kept}Backups stay, as do external secrets, configs and networks.`,
      warnings: services.flatMap(({ spec }) => removalWarnings(spec)),
      dependsOn: kept,
    };
  },
  run: async (context, { stack }) => {
    await removeStack(context.client, { name: stack }, reporter(context));
    return { kind: "done" };
  },
};

function removals(
  kind: string,
  objects: readonly { readonly spec?: { readonly name: string } | undefined }[],
): readonly string[] {
  return objects.map(({ spec }) => `- ${kind} ${spec?.name ?? ""}`).sort();
}

async function otherRemovals(client: OperationClient, stack: string): Promise<readonly string[]> {
  const [control, { signal }] = [await client.control(), client];
  const filters = [{ key: "label", values: [`${STACK_LABEL}=${stack}`] }];
  const ofFiles = async (title: string, kind: FileKind): Promise<readonly string[]> => {
    const { files } = await collectPages(control.listFiles({ kind, filters, withData: false }, { signal }));
    return removals(
      title,
      files.flatMap(({ file }) => file ?? []),
    );
  };
  const { networks } = await collectPages(control.listNetworks({ filters }, { signal }));
  return [
    ...(await ofFiles("secret", FileKind.SECRET)),
    ...(await ofFiles("config", FileKind.CONFIG)),
    ...removals("network", networks),
  ];
}

async function expires(client: OperationClient, stack: string): Promise<boolean> {
  const all = await listExpiries(client);
  return all.some((each) => each.stack === stack && expiryStatusOf(each) !== "paused");
}
