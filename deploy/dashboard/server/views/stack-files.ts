// Serves a stack's stored files, and checks the files in the editor.

import { resolve } from "node:path";
import { errorText, isSwarmError, unlessCode } from "../../../../proto/base/errors.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { withStoredVariables } from "../../../client/operations/variables/stored.ts";
import { loadStack } from "../../../client/operations/stack/load.ts";
import { localInputNotes, textsOf } from "../../../client/operations/stack/redeploy.ts";
import { differenceLines, stackVersions } from "../../../client/operations/stack/versions.ts";
import type { StackFileStreams, StackFileViews, StackFiles } from "../../api/stack-files.ts";
import { operationClient } from "../actions/client.ts";
import { malformed } from "../actions/fields.ts";
import { parseAction } from "../actions/handlers.ts";
import { shortened } from "../actions/plan.ts";
import { privilegesOf, requestOf, versionNumber, withBase } from "../actions/stack/request.ts";
import type { StreamHandlers, ViewContext, ViewHandlers } from "../handlers.ts";
import { latestDeployments } from "../../../client/queries/snapshot.ts";
import { stackServices } from "./stacks.ts";

const DIFFERENCES_MAX = 50;

export const STACK_FILE_VIEWS: ViewHandlers<StackFileViews> = {
  stackFiles: {
    throttleMs: 500,
    dependsOn: (snapshot, { stack = "" }) => [
      latestDeployments(snapshot).get(stack),
      ...(["services", "secrets", "configs", "networks"] as const).flatMap((kind) =>
        [...snapshot[kind].values()].filter(({ spec }) => spec.labels[STACK_LABEL] === stack),
      ),
    ],
    load: (context, { stack = "", version = "" }) =>
      stackFiles(context, stack, version === "" ? undefined : versionNumber(Number(version))),
  },
};

export const STACK_FILE_STREAMS: StreamHandlers<StackFileStreams> = {
  async *stackCheck(context, { action = "" }) {
    const parsed = parseAction(action);
    if (parsed.kind !== "deploy") throw malformed();
    const deploy = await withBase(operationClient(context), parsed);
    try {
      // The user may not have named the stack yet, or may still be typing the name.
      const request = { ...requestOf(deploy), name: deploy.stack || "stack" };
      const complete = await withStoredVariables(operationClient(context), request).catch(
        unlessCode("PermissionDenied"),
      );
      loadStack({ ...(complete ?? request), build: false }, () => undefined);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      const { file = "", line = "0", problem = errorText(error) } = error.details;
      const faulty = deploy.files.find(({ name }) => resolve("/", name) === resolve("/", file));
      yield { file: faulty?.name ?? "", line: Number(line), message: shortened(problem) };
    }
  },
};

async function stackFiles(
  { control, signal, snapshot }: ViewContext,
  name: string,
  requested: number | undefined,
): Promise<StackFiles> {
  const client = { control: () => Promise.resolve(control), signal };
  const stored = await stackVersions(client, { name });
  const current = stored.versions.find(({ isCurrent }) => isCurrent)?.number ?? 0;
  const version = requested ?? (current || (stored.versions[0]?.number ?? 0));
  const { source } =
    version === current
      ? stored
      : ((await stackVersions(client, { name, version }).catch(unlessCode("NotFound"))) ?? {});
  const differences = stored.differences.flatMap(differenceLines).map(shortened);
  const { length: omitted } = differences.splice(DIFFERENCES_MAX);
  return {
    hasServices: stackServices(snapshot, name).length > 0,
    current,
    author: stored.versions.find(({ isCurrent }) => isCurrent)?.author,
    missing: stored.versions.find(({ number }) => number === version)?.missing,
    differences: omitted === 0 ? differences : [...differences, `and ${omitted} more`],
    source: source && {
      number: version,
      files: textsOf(source),
      variables: source.variables.filter(({ isSet }) => isSet).map((each) => each.name),
      localInputs: localInputNotes(source),
      allow: privilegesOf(source),
    },
  };
}
