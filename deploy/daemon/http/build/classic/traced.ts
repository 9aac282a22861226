// Version 2 of POST /build, which libraries and Docker CLIs before 23 use to request BuildKit. A session runs alongside
// the request, and BuildKit's progress is embedded in the JSON messages.

import { invalid } from "../../../../../proto/base/errors.ts";
import { StatusResponse } from "../../../../../proto/gen/buildkit.ts";
import type { ApiRequest } from "../../server/request.ts";
import type { Backend } from "../../route.ts";
import type { ParsedBuildRequest } from "../request.ts";
import { statusMessages } from "../grpc/status.ts";
import type { TimedEvent } from "../progress.ts";
import { clientDirectory } from "../session/context.ts";
import { clientSecrets } from "../session/secrets.ts";
import { sessionsOf } from "../session/sessions.ts";
import type { RunningBuild } from "./lines.ts";

export async function withSession(
  requested: ParsedBuildRequest,
  request: ApiRequest,
  backend: Backend,
): Promise<ParsedBuildRequest> {
  const { query } = request;
  if (query.string("remote") === "upload-request" || query.string("buildid").startsWith("upload-request:"))
    throw invalid(
      "uploading the context in a separate request is not supported: install buildx, or set DOCKER_BUILDKIT=0",
    );
  if (query.string("session") === "") return requested;
  const session = await sessionsOf(backend, request).find(query.string("session"), request.signal);
  const secrets = clientSecrets(session);
  return {
    ...requested,
    ...secrets,
    login: async (registry, signal) => (await requested.login?.(registry, signal)) ?? secrets.login(registry, signal),
    ...(query.string("remote") === "client-session" && {
      context: clientDirectory(session, "context"),
      dockerfile: { ...requested.dockerfile, from: clientDirectory(session, "dockerfile") },
    }),
  };
}

export async function* tracedMessages({ events, result }: RunningBuild<TimedEvent>): AsyncGenerator {
  for await (const status of statusMessages(events))
    yield { id: "moby.buildkit.trace", aux: Buffer.from(StatusResponse.encode(status).finish()).toString("base64") };
  yield { id: "moby.image.id", aux: { ID: (await result).imageId } };
}
