// The views of the forms of actions.

export type ActionViews = Readonly<Record<never, never>>;

export type ActionStreams = Readonly<Record<never, never>>;
