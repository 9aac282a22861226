// The views of the timeline.

export type TimelineViews = Readonly<Record<never, never>>;

export type TimelineStreams = Readonly<Record<never, never>>;
