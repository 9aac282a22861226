// Replaces the content of a secret or config. Invariant: a secret's plan does not depend on its value.

import type { FileDetails } from "../../../../../proto/gen/files.ts";
import { type NormalizedService, normalizeFile } from "../../../../../proto/model/objects.ts";
import { filesOfRoute, routeName, routesOf } from "../../../../../proto/model/routes/routes.ts";
import { FILE_KINDS, changedMeanwhile } from "../../../../../proto/model/secrets/files.ts";
import { isJob } from "../../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { isPaused } from "../../../../../proto/model/service/update-plan.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import { type FileUsers, waitForFileUsers } from "../../../../client/operations/file-users.ts";
import { convergeService } from "../../../../client/operations/service/converge.ts";
import { setFile, storedText } from "../../../../client/operations/set-file.ts";
import type { Result } from "../../../api/actions.ts";
import type { SetFileAction } from "../../../api/files.ts";
import { malformed } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { allServices } from "../service/list.ts";
import { contentChanges, contentOf } from "./content.ts";

export const SET_FILE: ActionHandler<SetFileAction> = {
  writes: ["setFile"],
  parse: ({ version, ...fields }) => {
    if (typeof version !== "number") throw malformed();
    return { kind: "set-file", ...contentOf(fields), version };
  },
  read: async (client, action) => {
    const { current, id, spec } = normalizeFile((await detailsOf(client, action)).file);
    // A name that was removed could still match another file's ID.
    if (current === action.version && spec.name === action.name) return { action, state: id };
    throw changedMeanwhile(action.noun, action.name);
  },
  command: ({ name, noun }) => ({ words: [noun, "set"], target: name, stdin: `${noun}.txt` }),
  plan: async ({ client, print }, action) => {
    const { data, name, noun } = action;
    const { data: before, file } = await detailsOf(client, action);
    const { spec } = normalizeFile(file);
    const stack = spec.labels[STACK_LABEL];
    if (stack !== undefined)
      print(`If the file of stack ${stack} provides this ${noun}'s content, the next deploy undoes this change.`);
    const effects = (await allServices(client)).flatMap((service) => effectsOn(service, action));
    const lines = noun === "secret" ? [] : contentChanges({ before, after: Buffer.from(data, "base64") });
    return {
      note: spec.templateDriver === "" ? "" : "It stays a template, which is rendered for each task.",
      changes: [...effects, `~ ${noun} ${name}: new version`, ...lines.map((line) => `  ${line}`)],
      summary: effects.length === 0 ? "No service uses it." : "",
    };
  },
  run: async ({ client, fail, print }, { data, name, noun, version }) => {
    const request = { kind: FILE_KINDS[noun], ref: name, data: Buffer.from(data, "base64"), replaces: version };
    const serviceIds = await setFile(client, request, (event) =>
      print(event.kind === "warning" ? event.message : storedText(event)),
    );
    const converge: FileUsers["converge"] = (serviceId, signal) =>
      convergeService({ ...client, signal }, { serviceId }, (event) => {
        if (event.kind === "warning") print(event.message);
      });
    let result: Result = { kind: "done" };
    await waitForFileUsers(client, { serviceIds, converge }, (event) => {
      if (event.kind === "failed") fail();
      if (event.kind === "updated" && event.hasCanary)
        result = { kind: "pending", reason: `Tasks outside a canary keep the old ${noun} until you promote it.` };
      if (event.kind !== "warning")
        print(`${event.name}: ${event.kind === "failed" ? event.error.message : event.outcome}`);
    });
    return result;
  },
};

async function detailsOf(client: OperationClient, { name, noun }: SetFileAction): Promise<FileDetails> {
  return (await client.control()).getFile({ kind: FILE_KINDS[noun], ref: name }, { signal: client.signal });
}

function effectsOn({ spec, updateStatus }: NormalizedService, { name, noun }: SetFileAction): readonly string[] {
  const isFile = (other: string): boolean => other.toLowerCase() === name.toLowerCase();
  const routes = routesOf(spec)
    .filter((route) => filesOfRoute(route, noun).some(isFile))
    .map((route) => `~ route ${routeName(route)}: gets it without a restart`);
  if (!spec.task.container[`${noun}s`].some((reference) => isFile(reference.name))) return routes;
  const all = isPaused(updateStatus) ? "restarts, and its paused update continues" : "restarts";
  const restart = (updateStatus?.canary ?? 0) > 0 ? "only its canary restarts" : all;
  return [`~ service ${spec.name}: ${isJob(spec) ? "gets it on its next run" : restart}`, ...routes];
}
