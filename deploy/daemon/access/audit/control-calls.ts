// Records the cluster API's calls whose changes do not say what was requested, or that change nothing.

import type { ControlService } from "../../../../proto/gen/control.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import type { GateDeps } from "../deps.ts";
import { recordedStream } from "./local-calls.ts";
import { auditedExec } from "./task-exec.ts";

export function auditedControl(
  control: Handlers<ControlService>,
  deps: Pick<GateDeps, "audit" | "control">,
): Handlers<ControlService> {
  return {
    ...control,
    exec: (frames, context) => control.exec(auditedExec(deps, frames, context), context),
    portForward: (frames, context) => control.portForward(auditedExec(deps, frames, context), context),
    copyFiles: (frames, context) => control.copyFiles(auditedExec(deps, frames, context), context),
    removeStackVolume: async (request, context) => {
      const response = await control.removeStackVolume(request, context);
      await deps.audit.access(context.caller, { action: "volume-rm", target: request.name, detail: "" });
      return response;
    },
    startUpgrade: async (request, context) => {
      // The entries come first, because an upgrade can start even if the response is lost.
      await control.startUpgrade({ ...request, plan: true }, context);
      for (const { info, sha256 } of request.plan ? [] : request.packages) {
        const detail = [info?.version, info?.format, info?.architecture, `sha256:${sha256}`].join(" ");
        await deps.audit.operation(context.caller, { action: "upgrade", target: request.version, detail });
      }
      return control.startUpgrade(request, context);
    },
    startReboot: async (request, context) => {
      const response = await control.startReboot(request, context);
      const target = request.all ? "all nodes" : request.nodeRefs.join(", ");
      const detail = request.allowDowntime ? "downtime allowed" : "";
      if (!request.plan) await deps.audit.operation(context.caller, { action: "reboot", target, detail });
      return response;
    },
    endMaintenance: async (request, context) => {
      const response = await control.endMaintenance(request, context);
      const target = response.maintenance?.upgrade?.version;
      const detail = request.finish ? "finish" : "rollback";
      if (target !== undefined) await deps.audit.operation(context.caller, { action: "upgrade", target, detail });
      else await deps.audit.operation(context.caller, { action: "reboot", target: "", detail: "cancel" });
      return response;
    },
    cancelOperation: async (request, context) => {
      const response = await control.cancelOperation(request, context);
      const { id, kind } = response;
      // The leader calls endMaintenance itself, so the entry above is not written.
      if (kind === "upgrade" || kind === "reboot")
        await deps.audit.operation(context.caller, { action: kind, target: id, detail: "cancel" });
      return response;
    },
    acceptRisk: async (request, context) => {
      const response = await control.acceptRisk(request, context);
      const action = request.undo ? "risk-unaccept" : "risk-accept";
      for (const target of request.ids) await deps.audit.operation(context.caller, { action, target, detail: "" });
      return response;
    },
    runService: async (request, context) => {
      // The command starts only after the client has this response.
      const response = await control.runService(request, context);
      const detail = request.entrypoint[0] ?? request.args[0] ?? "";
      await deps.audit.access(context.caller, { action: "run", target: `service ${response.serviceName}`, detail });
      return response;
    },
    sendImage: (request, context) => {
      const detail = `${request.digest} to ${request.nodeRefs.join(" ") || "all nodes"}`;
      return recordedStream(control.sendImage(request, context), () =>
        deps.audit.access(context.caller, { action: "send", target: `image ${request.name}`, detail }),
      );
    },
    async *maintainBackupDestination(request, context) {
      const { action, destination: target } = request;
      for await (const progress of control.maintainBackupDestination(request, context)) {
        if (action?.$case === "remove" && progress.removed > 0)
          await deps.audit.access(context.caller, {
            action: "backup-rm",
            target,
            detail: action.value.refs.join(" "),
          });
        else if ((action?.$case === "prune" || action?.$case === "unlock") && progress.isDone)
          await deps.audit.access(context.caller, {
            action: action.$case,
            target: `destination ${target}`,
            detail: `${progress.removed} removed`,
          });
        yield progress;
      }
    },
  };
}
