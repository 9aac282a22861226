// `tsswarm image push --to-nodes`: copies a local image to other nodes, so that tasks there start without a pull.

import { notFound, preconditionError } from "../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import type { SendImageMessage } from "../../../proto/gen/control.ts";
import { type Context, inform, print } from "../context.ts";
import { Screen } from "../screen.ts";

export interface ToNodesOptions {
  /** Empty means all nodes that are up. */
  readonly nodes: readonly string[];
  readonly quiet: boolean;
  /** As in SendImageRequest. */
  readonly forStack?: string;
}

/** Displays each node's progress. Exits with 1 if any node did not receive the image. */
export async function pushToNodes(
  context: Context,
  ref: string,
  { forStack, nodes, quiet }: ToNodesOptions,
): Promise<void> {
  const { signal, stdout } = context;
  const { image } = await (await context.local()).inspectImage({ ref }, { signal });
  if (image === undefined) throw notFound(`No such image: ${ref}`);
  if (image.digest === "")
    throw preconditionError(
      `image ${ref} has no digest because an older tsswarm version loaded it, so it cannot be sent to other nodes: load it again`,
    );
  // Other nodes need a name, because an ID is only valid locally.
  const name = image.tags.find((tag) => tag === ref || tag === `${ref}:latest`) ?? image.tags[0];
  if (name === undefined) throw preconditionError(`image ${ref} has no name: add one with tsswarm image tag`);
  const control = await context.control();
  const screen = new Screen(context);
  const latest = new Map<string, SendImageMessage>();
  const request = { digest: image.digest, name, nodeRefs: nodes, ...(forStack !== undefined && { forStack }) };
  for await (const message of control.sendImage(request, { signal })) {
    latest.set(message.nodeId, message);
    const isShown = stdout.isTTY === true || message.ended;
    if (isShown && !quiet)
      screen.show([...latest.values()].filter((each) => stdout.isTTY === true || each.ended).map(lineOf));
  }
  screen.end();
  const failed = [...latest.values()].filter(({ ended, error }) => !ended || error !== "");
  if (failed.length > 0) {
    context.exit(1);
    if (quiet) for (const message of failed) inform(context, lineOf(message));
  }
  if (!quiet && forStack === undefined)
    print(context, `${name}: on ${latest.size - failed.length} of ${latest.size} nodes`);
}

function lineOf({ doneBytes, ended, error, nodeName, totalBytes }: SendImageMessage): string {
  if (error !== "") return `${nodeName}: ${error}`;
  if (ended) return `${nodeName}: Image is there`;
  const part = totalBytes === 0 ? "" : ` ${printDecimalBytes(doneBytes)}/${printDecimalBytes(totalBytes)}`;
  return `${nodeName}: Transferring${part}`;
}
