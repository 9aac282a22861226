// The form of the table that says, for each warning's code, what it costs to ignore the warning.

/** One sentence for each code. */
type Rows = Readonly<Record<string, string>>;

export interface WarningTable {
  /** Nothing that the user relies on is lost. */
  readonly harmless?: Rows;
  /** A physical limit or a failure outside the command, which no default could avoid. */
  readonly limit?: Rows;
  /** The user asked for exactly this, with a flag, a setting or an answer. */
  readonly requested?: Rows;
  /** Others may gain access to something. No data is lost, and no result is wrong. */
  readonly leak?: Rows;
}
