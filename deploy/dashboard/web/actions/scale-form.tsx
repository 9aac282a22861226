// The form for a fixed number of replicas, or the range and targets of autoscaling.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Field } from "./field.tsx";
import { type FormProps, useFields } from "./forms.tsx";

export function ScaleForm({ frame, initial }: FormProps): VNode {
  const autoscales = initial.autoscale !== undefined;
  const [isAutomatic, setAutomatic] = useState(autoscales);
  const [replicas, setReplicas] = useState(String(initial.replicas));
  const { bind, edited, isEdited } = useFields(initial.autoscale ?? {});
  const choice = !initial.isJob && (
    <label class="action-check" key="choice">
      <input type="checkbox" checked={isAutomatic} onChange={() => setAutomatic(!isAutomatic)} />
      Scale automatically with the load
    </label>
  );
  const label = initial.isJob ? "Completions" : "Replicas";
  if (!isAutomatic)
    return frame(
      <>
        <Field
          label={label}
          hint={`Now ${initial.replicas}.`}
          min={0}
          isRequired
          value={replicas}
          onInput={setReplicas}
        />
        {choice}
      </>,
      { kind: "scale", replicas, endsAutoscaling: autoscales },
    );
  return frame(
    <>
      <div class="action-pairs">
        <Field label="Minimum replicas" min={0} isRequired {...bind("min")} />
        <Field label="Maximum replicas" min={1} isRequired {...bind("max")} />
      </div>
      <p class="muted">Set at least one target per task. Write CPUs as 0.5, and memory as 512m.</p>
      <div class="action-pairs">
        <Field label="CPU target" placeholder="None" {...bind("cpu")} />
        <Field label="Memory target" placeholder="None" {...bind("memory")} />
        <Field label="Requests per second" placeholder="None" {...bind("requests")} />
        <Field label="Scale down after" placeholder="5m" {...bind("down-delay")} />
        {(bind("min").value === "0" || initial.autoscale?.["idle"] !== undefined || "idle" in edited) && (
          <Field label="Stop when idle for" placeholder="5m" {...bind("idle")} />
        )}
      </div>
      {choice}
    </>,
    isEdited ? { kind: "autoscale", fields: edited } : undefined,
  );
}
