// The steps of an action after its form: the plan, the progress and the result.

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Result } from "../../api/actions.ts";
import { useIsConnected } from "../connection/calls.ts";
import { ErrorNotice } from "../ui/states.tsx";
import { Notice } from "../ui/status.tsx";
import { Field } from "./field.tsx";
import { CommandView, PlanView } from "./plan.tsx";
import { type ActionControl, type ActionState, isSpent } from "./use-action.ts";

export interface ReviewProps {
  readonly control: ActionControl;
  /** The label of the button that runs the action. */
  readonly confirm: string;
  readonly hasForm: boolean;
  /** Buttons that leave the action. */
  readonly children?: ComponentChildren;
}

export function Review({ children, confirm, control, hasForm }: ReviewProps): VNode {
  const { action, command, output = [], plan, result, stage } = control.state;
  const isConnected = useIsConnected();
  const body = useRef<HTMLDivElement>(null);
  // The button that had the focus is gone. The one that confirms never gets it, so a repeated key runs nothing.
  useLayoutEffect(() => {
    body.current?.focus();
    body.current?.scrollTo(0, 0);
  }, [stage]);
  const isPlanned = stage === "planned" || stage === "sending";
  const loss = isPlanned ? plan?.loss : undefined;
  const [typed, setTyped] = useState("");
  useLayoutEffect(() => setTyped(""), [plan]);
  const isConfirmed = loss === undefined || typed.trim() === loss.name;
  const canRetry = result?.kind === "rejected";
  return (
    <>
      <div class="action-body rows" ref={body} role="group" aria-label="Review" tabIndex={0}>
        <Status state={control.state} />
        {loss && (
          <Notice tone="warning" title="What is lost">
            {loss.text}
          </Notice>
        )}
        {isPlanned && plan !== undefined && <PlanView plan={plan} />}
        {!isPlanned && output.length > 0 && <Output lines={output} />}
        {command !== undefined && <CommandView command={command} />}
      </div>
      {loss && (
        <div class="action-confirm">
          <Field label={`Type ${loss.name} to confirm`} value={typed} onInput={setTyped} />
        </div>
      )}
      <footer class="action-footer">
        {hasForm && !isSpent(control.state) && (
          <button type="button" class="action-back" disabled={stage === "sending"} onClick={control.edit}>
            Back
          </button>
        )}
        {children}
        {canRetry && action !== undefined && (
          <button type="button" disabled={!isConnected} onClick={() => control.plan(action)}>
            Plan again
          </button>
        )}
        {(isPlanned || stage === "planning") && (
          <button
            type="button"
            class={loss === undefined ? "primary" : "primary danger"}
            disabled={stage !== "planned" || !isConnected || !isConfirmed}
            // The second click of a double click was meant for the previous step.
            onClick={(event) => event.detail < 2 && control.run(typed.trim())}
          >
            {confirm}
          </button>
        )}
      </footer>
    </>
  );
}

function Status({ state: { isReplanned, result, stage } }: { readonly state: ActionState }): VNode | null {
  if (result !== undefined) return <ResultNotice result={result} />;
  if (stage === "planning") return <Notice tone="neutral">Planning. Nothing is changed yet.</Notice>;
  if (stage === "sending") return <Notice tone="busy">Sending the change. Keep this page open.</Notice>;
  if (stage === "accepted")
    return (
      <Notice tone="busy" title="Accepted, in progress">
        The cluster continues if you close this.
      </Notice>
    );
  return isReplanned === true ? (
    <Notice tone="warning" title="The plan has changed">
      Something changed after you saw the plan, so nothing was run. Review the new plan below.
    </Notice>
  ) : null;
}

function ResultNotice({ result }: { readonly result: Result }): VNode {
  if (result.kind === "done") return <Notice tone="ok" title="Finished" />;
  if (result.kind === "pending")
    return (
      <Notice tone="busy" title="Accepted">
        {result.reason}
      </Notice>
    );
  const { message } = result.error;
  if (result.kind === "rejected")
    return <ErrorNotice error={{ ...result.error, message: `${message}\nNothing was changed.` }} />;
  return result.kind === "failed" ? (
    <Notice tone="error" title="Accepted, but it did not succeed">
      {message}
    </Notice>
  ) : (
    <Notice tone="warning" title="The outcome is unknown">
      {`${message}\nThe change may have been applied. Check the current state before you repeat it.`}
    </Notice>
  );
}

function Output({ lines }: { readonly lines: readonly string[] }): VNode {
  const box = useRef<HTMLPreElement>(null);
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [lines]);
  return (
    <section class="rows">
      <h3>Latest output</h3>
      <pre class="action-output" ref={box} role="group" aria-label="Output" tabIndex={0}>
        {lines.join("\n")}
      </pre>
    </section>
  );
}
