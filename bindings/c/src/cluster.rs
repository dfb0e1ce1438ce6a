//! Connect processes without a server.

use crate::failure::{Failure, guarded};
use crate::memory::{self, OutPtr, put_if_wanted};
use crate::option::{named, ratelimit_option};
use crate::status::ratelimit_status;
use crate::warning::receive_log;
use core::ffi::{c_char, c_void};
use core::mem::offset_of;
use ratelimit_any::{Cluster, ClusterConfig, leave_all};
use ratelimit_core::driver::Call;
use std::time::Duration;

/// A process in a cluster. Join once, and use it for all limiters: set config.cluster.
#[derive(Debug)]
pub struct ratelimit_cluster {
    /// The memory holds a [`Cluster`].
    _opaque: (),
}

/// How a process joins a cluster. Start from RATELIMIT_CLUSTER_CONFIG_INIT, which sets `size` and `max_identities`. All
/// text is in UTF-8; a length of 0 means the default.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_cluster_config {
    /// sizeof(ratelimit_cluster_config).
    pub size: usize,
    /// Where other processes may listen: names or IP addresses with ports, separated by commas, such as
    /// "app-0.internal:7946,app-1.internal:7946". They are tried again and again. The list may contain this process.
    pub addresses: *const c_char,
    /// How many bytes `addresses` has, without a NUL.
    pub addresses_length: usize,
    /// The IP address and port on which this process listens; by default "127.0.0.1:7946". If another process has the
    /// port, a free one is used and the others are told.
    pub listen: *const c_char,
    /// How many bytes `listen` has, without a NUL.
    pub listen_length: usize,
    /// The name of the cluster; by default "default". Processes with different names do not connect.
    pub name: *const c_char,
    /// How many bytes `name` has, without a NUL.
    pub name_length: usize,
    /// The secret that all processes of the cluster know: at least 32 random bytes. Connections are encrypted. Without it
    /// only addresses of this machine are allowed.
    pub secret: *const c_void,
    /// How many bytes `secret` has.
    pub secret_length: usize,
    /// How many keys of each limiter are stored if this process decides. Use the same number in all processes.
    pub max_identities: u64,
    /// More options, which win over the fields above: announce, insecure ("true" or "false"), and cert, key and ca in
    /// PEM. secret_file, cert_file, key_file and ca_file read the value from a file. May be NULL if `option_count` is 0.
    pub options: *const ratelimit_option,
    /// How many options there are.
    pub option_count: usize,
}

/// Joins a cluster of connected processes, which share exact limits without a server. Returns at once: the others are
/// searched in the background, and it is no error if none runs. The child of a fork joins at its first call.
///
/// - `config`: is copied.
/// - `cluster`: receives the cluster. Free it with ratelimit_cluster_free.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_CONFIG_SIZE, RATELIMIT_MALFORMED, RATELIMIT_TOO_LONG,
/// RATELIMIT_OUT_OF_RANGE.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_cluster_join(
    config: *const ratelimit_cluster_config,
    cluster: *mut *mut ratelimit_cluster,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a config of the size that it says, and memory for a pointer.
        let (out, given) = unsafe {
            let fields = ["config", "config.size"];
            let earlier = [offset_of!(ratelimit_cluster_config, options)];
            let given = memory::read_sized(config, fields, "ratelimit_cluster_config", &earlier)?;
            (OutPtr::new(cluster, "cluster")?, given)
        };
        // SAFETY: the header requires as many bytes as the config says.
        let (addresses, listen, name, secret) = unsafe {
            let addresses = ["config.addresses", "config.addresses_length"];
            (
                memory::text(given.addresses, given.addresses_length, addresses)?,
                memory::text(given.listen, given.listen_length, ["config.listen", "config.listen_length"])?,
                memory::text(given.name, given.name_length, ["config.name", "config.name_length"])?,
                memory::bytes(given.secret, given.secret_length, ["config.secret", "config.secret_length"])?,
            )
        };
        let addresses = addresses.split(',').map(str::trim).filter(|address| !address.is_empty());
        let mut config = ClusterConfig::new(addresses).max_identities(given.max_identities);
        if !listen.is_empty() {
            config = config.listen(listen);
        }
        if !name.is_empty() {
            config = config.name(name);
        }
        if !secret.is_empty() {
            config = config.secret(secret);
        }
        // SAFETY: the header requires so many options.
        for (name, value) in unsafe { named(given.options, given.option_count) }? {
            config.set(name, value).map_err(Failure::of_option)?;
        }
        receive_log();
        let joined = Cluster::join(config)?;
        out.put(Box::into_raw(Box::new(joined)).cast());
        Ok(())
    })
}

/// Leaves a cluster in order: gives the counts of this process to the others. Later calls of its limiters are decided by
/// config.on_store_error.
///
/// - `deadline_ms`: how long this may take. After that the others can grant the permits of this process again.
/// - `in_order`: receives whether the others have the counts; may be NULL.
///
/// Fails with RATELIMIT_NULL_POINTER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_cluster_leave(
    cluster: *mut ratelimit_cluster,
    deadline_ms: u64,
    in_order: *mut bool,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a pointer from ratelimit_cluster_join.
        let cluster = unsafe { joined(cluster) }.ok_or(Failure::Null { field: "cluster" })?;
        let (cluster, deadline) = (cluster.clone(), Duration::from_millis(deadline_ms));
        let left = Call::of_task(Box::pin(async move { cluster.leave(deadline).await })).wait();
        // SAFETY: the header requires NULL or memory for a bool.
        unsafe { put_if_wanted(in_order, left) }
        Ok(())
    })
}

/// Leaves all clusters of this process like ratelimit_cluster_leave, also those that config.store has joined. Call it
/// before the program ends.
///
/// Always returns RATELIMIT_OK.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_cluster_leave_all(deadline_ms: u64, in_order: *mut bool) -> ratelimit_status {
    guarded(|| {
        let left = leave_all(Duration::from_millis(deadline_ms));
        // SAFETY: the header requires NULL or memory for a bool.
        unsafe { put_if_wanted(in_order, left) }
        Ok(())
    })
}

/// Frees a cluster. NULL is allowed and does nothing. Limiters that use the cluster can be freed before or later; the
/// process leaves in the background when all are freed, if it has not left before.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_cluster_free(cluster: *mut ratelimit_cluster) -> ratelimit_status {
    guarded(|| {
        if !cluster.is_null() {
            // SAFETY: the header requires a pointer from ratelimit_cluster_join that was not freed.
            drop(unsafe { Box::from_raw(cluster.cast::<Cluster>()) });
        }
        Ok(())
    })
}

/// Returns the cluster of a pointer, or nothing for NULL.
///
/// # Safety
/// A pointer that is not NULL is from `ratelimit_cluster_join`, and its cluster is not freed while the result is used.
pub(crate) unsafe fn joined<'a>(cluster: *const ratelimit_cluster) -> Option<&'a Cluster> {
    // SAFETY: the caller promises the same.
    unsafe { cluster.cast::<Cluster>().as_ref() }
}
