// The exec routes: create, start, resize and inspect a command in a running container.

import { invalid } from "../../../../proto/base/errors.ts";
import {
  readConsoleSize,
  readEnv,
  readArguments,
  readWorkingDir,
} from "../../../docker/json/container/read-process.ts";
import { DetachKeys } from "../../../docker/json/detach-keys.ts";
import { empty, hijackedStreams, json } from "../server/response.ts";
import type { CheckedRoute, Route, Routes } from "../route.ts";
import { terminalSize } from "./attach.ts";
import { AttachSession } from "./attach-session.ts";

const create: CheckedRoute<"POST /containers/{ref}/exec"> = async (request, { components }) => {
  const body = await request.json();
  const config = {
    args: readArguments(body, "Cmd"),
    env: readEnv(body).filter((entry) => entry.includes("=")),
    cwd: readWorkingDir(body),
    user: body.string("User"),
    tty: body.boolean("Tty"),
    size: readConsoleSize(body),
    stdin: body.boolean("AttachStdin"),
    stdout: body.boolean("AttachStdout"),
    stderr: body.boolean("AttachStderr"),
    privileged: body.boolean("Privileged"),
    detachKeys: body.string("DetachKeys"),
  };
  if (config.args.length === 0) throw invalid("No exec command specified");
  DetachKeys.of(config.detachKeys);
  const container = components.engine.find(request.ref);
  // Once the exec has started, the error could be reported only as its output.
  if (container.view().state.status === "running")
    await components.files.checkUser(container, config.user, request.signal);
  return json({ Id: container.createExec(config).id }, 201);
};

const start: Route = async (request, { components, gate }) => {
  const body = await request.json();
  const exec = components.engine.findExec(request.ref);
  const container = components.engine.find(exec.containerId);
  const { config } = exec;
  // This request's Tty decides whether the output is framed, regardless of the exec's own setting.
  const [isRaw, isDetached] = [body.boolean("Tty"), body.boolean("Detach")];
  await gate.audit.exec(request.caller, `container ${container.view().name}`, config.args[0]);
  const attachment = await exec.start({ size: readConsoleSize(body) ?? config.size, isDetached }, request.signal);
  if (isDetached) {
    attachment.close();
    return empty(200);
  }
  const wanted = {
    ...config,
    keys: config.tty ? DetachKeys.of(config.detachKeys) : undefined,
    endsWithInput: false,
    onDetach: () => container.publish("exec_detach", { execID: exec.id }),
  };
  const live = new AttachSession(attachment, wanted, request.signal);
  return hijackedStreams(request, (input) => live.talk(input), isRaw);
};

const inspect: CheckedRoute<"GET /exec/{ref}/json"> = ({ ref }, { components }) => {
  const exec = components.engine.findExec(ref);
  const { args, detachKeys, privileged, stderr, stdin, stdout, tty, user } = exec.config;
  const { exitCode, isRunning, pid } = exec.view();
  return json({
    ID: exec.id,
    Running: isRunning,
    ExitCode: exitCode ?? null,
    ProcessConfig: { tty, entrypoint: args[0], arguments: args.slice(1), privileged, user: user || undefined },
    OpenStdin: stdin,
    OpenStderr: stderr,
    OpenStdout: stdout,
    CanRemove: false,
    ContainerID: exec.containerId,
    // Docker declares this as []byte, which Go decodes only from base64.
    DetachKeys: btoa(detachKeys),
    Pid: pid,
  });
};

export const EXEC_ROUTES: Routes = {
  "POST /containers/{ref}/exec": create,
  "POST /exec/{ref}/start": start,
  "GET /exec/{ref}/json": inspect,
  "POST /exec/{ref}/resize": ({ query, ref }, { components }) => {
    const size = terminalSize(query);
    components.engine.findExec(ref).resize(size);
    return empty(200);
  },
};
