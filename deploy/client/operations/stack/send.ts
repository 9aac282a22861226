// Sends a stack to the managers, for a deploy or a dry run.

import type { DeployOptions, DeployStackResponse, StackSpec } from "../../../../proto/gen/stacks.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../proto/rpc/stack-messages.ts";
import { retry } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";

export async function sendStack(
  client: OperationClient,
  stack: StackSpec,
  options: Partial<DeployOptions>,
  onProgress: OnProgress,
): Promise<DeployStackResponse> {
  const control = await client.control();
  const response = await retry(
    client,
    () => collectPages(control.deployStack(stackMessages(stack, options), { signal: client.signal })),
    { isFirstCall: true },
  );
  reportWarnings(onProgress, response.warnings);
  return response;
}
