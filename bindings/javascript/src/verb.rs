//! What JavaScript can call.

/// A function that JavaScript can call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Checks the key in the bytes, and takes permits.
    Check,
    /// Checks the key in the bytes, and takes nothing.
    Peek,
    /// Returns the largest cost that would be allowed.
    Remaining,
    /// Gives back the permits of a decision.
    Refund,
    /// Removes the key in the bytes.
    Reset,
    /// Checks each of the keys in the bytes.
    CheckMany,
    /// Removes keys that have their full limit again.
    Sweep,
    /// Returns how many keys are stored.
    Size,
    /// Returns how many decisions of each kind there were.
    Stats,
    /// Removes all keys.
    Clear,
    /// Makes a limiter from the policies in the list.
    Make,
    /// Makes a limiter from the text in the bytes.
    MakeFromText,
    /// Writes a limiter's policies to the list.
    Policies,
    /// Returns how many keys a limiter can store.
    MaxIdentities,
    /// Removes a limiter.
    Free,
    /// Reads the system's clock.
    Now,
    /// Returns a number with which other threads can open the limiter.
    Share,
    /// Opens a limiter that was shared.
    Open,
    /// Writes a limiter's policies as text.
    PoliciesText,
    /// Saves a limiter as bytes.
    Save,
    /// Restores a limiter from the bytes.
    Restore,
    /// Makes what finds the address of clients.
    MakeClient,
    /// Finds the address of a client.
    Client,
    /// Reads a key from the lines of a header.
    Header,
    /// Makes the terms of a limiter: names, fields and statuses.
    MakeTerms,
    /// Writes what a response contains.
    Respond,
    /// Writes the answer to a request that has no key.
    MissingKey,
    /// Returns whether a response gives permits back.
    Refunds,
    /// Removes terms, or what finds addresses.
    FreeHttp,
    /// Fails with the error for a value that is not an integer, or is out of range. The bytes show the value.
    Refuse,
    /// Replaces a limiter by one in a folder: the bytes are its path, its name and `onStoreError`.
    OpenFolder,
    /// Makes what a store of the user counts for a limiter. The bytes are the name.
    MakeCounts,
    /// Says what to count for the key in the bytes.
    Hit,
    /// Decides a call by its count, which is in the place of the cost.
    DecideCount,
    /// Removes what `MakeCounts` made.
    FreeCounts,
    /// Waits for the permits of the key in the bytes. The list has the timeout.
    Wait,
    /// Moves on a call that waits. The count is its number.
    Poll,
    /// Ends a call that waits. The cost is 1 if its permits are given back.
    Leave,
    /// Writes the calls that can go on to the list.
    Woken,
    /// Ends the calls that wait for a limiter.
    Close,
    /// Makes a limiter in a store behind a network, with the policies of another one.
    OpenStore,
    /// Starts a call to such a limiter. The list has the verb.
    Ask,
    /// Reads the next answer.
    Answered,
    /// Ends such a call, because its caller has gone.
    Cancel,
    /// Runs a verb of such a limiter that needs no store. The list has it.
    RunRemote,
    /// Joins a cluster of processes.
    Join,
    /// Leaves a cluster.
    LeaveCluster,
    /// Waits until a store works. It is only used in the list of `Ask`.
    Ready,
}

impl Verb {
    /// All verbs, in the order of their numbers.
    pub const ALL: [Verb; 48] = [
        Verb::Check,
        Verb::Peek,
        Verb::Remaining,
        Verb::Refund,
        Verb::Reset,
        Verb::CheckMany,
        Verb::Sweep,
        Verb::Size,
        Verb::Stats,
        Verb::Clear,
        Verb::Make,
        Verb::MakeFromText,
        Verb::Policies,
        Verb::MaxIdentities,
        Verb::Free,
        Verb::Now,
        Verb::Share,
        Verb::Open,
        Verb::Refuse,
        Verb::PoliciesText,
        Verb::Save,
        Verb::Restore,
        Verb::MakeClient,
        Verb::Client,
        Verb::Header,
        Verb::MakeTerms,
        Verb::Respond,
        Verb::MissingKey,
        Verb::Refunds,
        Verb::FreeHttp,
        Verb::OpenFolder,
        Verb::MakeCounts,
        Verb::Hit,
        Verb::DecideCount,
        Verb::FreeCounts,
        Verb::Wait,
        Verb::Poll,
        Verb::Leave,
        Verb::Woken,
        Verb::Close,
        Verb::OpenStore,
        Verb::Ask,
        Verb::Answered,
        Verb::Cancel,
        Verb::RunRemote,
        Verb::Join,
        Verb::LeaveCluster,
        Verb::Ready,
    ];
}
