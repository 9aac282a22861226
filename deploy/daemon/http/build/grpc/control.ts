// POST /grpc: BuildKit's control service, used by buildx's docker driver and `tsswarm build`.

import { HOST_ARCHITECTURE } from "../../../../../proto/base/host-architecture.ts";
import { CONTROL } from "../../../../../proto/buildkit/methods.ts";
import { serveGrpc, streaming, unary } from "../../../../../proto/buildkit/server.ts";
import type { Workers } from "../../../../../proto/gen/buildkit.ts";
import { VERSION } from "../../../../version.ts";
import { http2 } from "../../server/response.ts";
import type { Backend, Route } from "../../route.ts";
import { sessionHandler } from "../session/sessions.ts";
import { solveHandlers } from "./solve.ts";
import { usageHandlers } from "./usage.ts";

const version = { package: "tsswarm", version: `tsswarm-${VERSION}` };

export const control: Route = (request, backend) =>
  http2(request, (socket) =>
    serveGrpc(socket, [
      unary(CONTROL.info, () => ({ version })),
      unary(CONTROL.listWorkers, () => listWorkers(backend)),
      // No history is stored. Returning an error would break --metadata-file, which Compose uses.
      streaming(CONTROL.history, () => Promise.resolve()),
      sessionHandler(backend, request),
      ...solveHandlers(backend, request),
      ...usageHandlers(backend, request),
    ]),
  );

async function listWorkers({ components }: Backend): Promise<Workers> {
  const labels = {
    "org.mobyproject.buildkit.worker.moby.host-gateway-ip": await components.localNetworks.hostGateway(),
    // buildx sends several platforms or a registry cache only to a worker that has this label, and lets it push.
    "org.mobyproject.buildkit.worker.snapshotter": "overlayfs",
  };
  const platforms = [{ os: "linux", architecture: HOST_ARCHITECTURE }];
  return { workers: [{ id: "tsswarm", labels, platforms, version }] };
}
