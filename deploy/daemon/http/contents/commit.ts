// POST /commit. The image gets the container's configuration, overridden by the request body and then by `changes`.

import { type ImageRunConfig, withChanges } from "../../../../agent/index.ts";
import { requestedConfigOf } from "../../../docker/json/container/requested.ts";
import { readArguments } from "../../../docker/json/container/read-process.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import { configJson } from "../containers/inspect.ts";
import { json } from "../server/response.ts";
import { withTag } from "../images/request.ts";
import type { Routes } from "../route.ts";

export const COMMIT_ROUTES: Routes = {
  "POST /commit": async (request, { components: { engine, files } }) => {
    const { query, signal } = request;
    const container = engine.find(query.string("container"));
    const view = container.view();
    const own = withBody(configJson(view, requestedConfigOf(view.config)), await request.json());
    const step = {
      config: withChanges({ ...view.imageConfig, ...own } as ImageRunConfig, query.strings("changes")),
      reference: withTag(query.string("repo"), request),
      createdBy: view.config.container.args.join(" "),
      author: query.string("author"),
      comment: query.string("comment"),
    };
    return json({ Id: await files.commit(container, { ...step, pauses: query.boolean("pause", true) }, signal) }, 201);
  },
};

/** Empty body fields keep the container's values. Variables and maps are merged. */
function withBody(own: ImageRunConfig, body: Fields): ImageRunConfig {
  const [entrypoint, cmd, env] = [readArguments(body, "Entrypoint"), readArguments(body, "Cmd"), body.strings("Env")];
  const variables = new Map([...(own.Env ?? []), ...env].map((entry) => [entry.split("=", 1)[0], entry]));
  const joined = (key: "ExposedPorts" | "Volumes"): Record<string, object> | null => {
    const names = Object.keys({ ...own[key], ...body.object(key).json });
    return names.length === 0 ? null : Object.fromEntries(names.map((name) => [name, {}]));
  };
  const text = (key: "User" | "WorkingDir" | "StopSignal"): string => body.string(key) || (own[key] ?? "");
  const check = { ...own.Healthcheck, ...body.object("Healthcheck").json };
  return {
    User: text("User"),
    WorkingDir: text("WorkingDir"),
    Env: [...variables.values()],
    Entrypoint: entrypoint.length > 0 ? entrypoint : (own.Entrypoint ?? null),
    Cmd: cmd.length + entrypoint.length > 0 ? cmd : (own.Cmd ?? null),
    ExposedPorts: joined("ExposedPorts"),
    Volumes: joined("Volumes"),
    Labels: { ...own.Labels, ...body.stringMap("Labels") },
    ...(text("StopSignal") === "" ? {} : { StopSignal: text("StopSignal") }),
    ...(Object.keys(check).length === 0 ? {} : { Healthcheck: check }),
  };
}
