//! Compares the layout of our structures with libc's.

use std::mem::offset_of;

use super::*;

macro_rules! assert_layouts {
    ($($ours:ident = $theirs:ident { $($field:ident = $their_field:ident),* })*) => {$(
        assert_eq!(size_of::<$ours>(), size_of::<libc::$theirs>(), stringify!($ours));
        $(assert_eq!(offset_of!($ours, $field), offset_of!(libc::$theirs, $their_field), stringify!($their_field));)*
    )*};
}

#[test]
fn structures_have_the_layout_of_libcs() {
    assert_layouts! {
        Timespec = timespec { seconds = tv_sec, nanoseconds = tv_nsec }
        Timeval = timeval { seconds = tv_sec, microseconds = tv_usec }
        TimerSpec = itimerspec { interval = it_interval, value = it_value }
        TimerValue = itimerval { interval = it_interval, value = it_value }
        Buffer = iovec { address = iov_base, length = iov_len }
        Stat = stat {
            device = st_dev, inode = st_ino, links = st_nlink, mode = st_mode, user = st_uid, group = st_gid,
            special_device = st_rdev, size = st_size, block_size = st_blksize, blocks = st_blocks, accessed = st_atime,
            modified = st_mtime, changed = st_ctime
        }
        Statx = statx {
            mask = stx_mask, block_size = stx_blksize, links = stx_nlink, user = stx_uid, group = stx_gid,
            mode = stx_mode, inode = stx_ino, size = stx_size, blocks = stx_blocks, accessed = stx_atime,
            born = stx_btime, changed = stx_ctime, modified = stx_mtime, special_device = stx_rdev_major,
            device = stx_dev_major
        }
        StatFs = statfs64 {
            magic = f_type, block_size = f_bsize, blocks = f_blocks, free_blocks = f_bfree, available_blocks = f_bavail,
            inodes = f_files, free_inodes = f_ffree, id = f_fsid, name_max = f_namelen, fragment_size = f_frsize,
            flags = f_flags
        }
        RecordLock = flock { kind = l_type, whence = l_whence, start = l_start, length = l_len, pid = l_pid }
        PollEntry = pollfd { fd = fd, wanted = events, found = revents }
        EpollEvent = epoll_event { events = events, data = u64 }
        InotifyEvent = inotify_event { watch = wd, mask = mask, cookie = cookie, name_length = len }
        AioRequest = iocb {
            data = aio_data, key = aio_key, transfer_flags = aio_rw_flags, operation = aio_lio_opcode, fd = aio_fildes,
            buffer = aio_buf, length = aio_nbytes, offset = aio_offset, flags = aio_flags, event_fd = aio_resfd
        }
        SignalInfo = siginfo_t { signal = si_signo, errno = si_errno, code = si_code }
        SignalRecord = signalfd_siginfo {
            signal = ssi_signo, code = ssi_code, pid = ssi_pid, user = ssi_uid, timer = ssi_tid, overrun = ssi_overrun,
            status = ssi_status, integer = ssi_int, pointer = ssi_ptr
        }
        SignalEvent = sigevent {
            value = sigev_value, signal = sigev_signo, method = sigev_notify, thread = sigev_notify_thread_id
        }
        Limit = rlimit { soft = rlim_cur, hard = rlim_max }
        Usage = rusage { user_time = ru_utime, system_time = ru_stime, peak_kibibytes = ru_maxrss }
        Times = tms { user = tms_utime, children_user = tms_cutime }
        SystemName = utsname {
            system = sysname, host = nodename, release = release, version = version, machine = machine,
            domain = domainname
        }
        SystemInfo = sysinfo {
            uptime = uptime, total_memory = totalram, free_memory = freeram, threads = procs, memory_unit = mem_unit
        }
        ClockStatus = timex { modes = modes, time = time, tick_microseconds = tick }
        IpcPermissions = ipc_perm {
            key = __key, user = uid, group = gid, creator = cuid, creator_group = cgid, mode = mode
        }
        SegmentStatus = shmid_ds {
            size = shm_segsz, attached = shm_atime, detached = shm_dtime, changed = shm_ctime, creator = shm_cpid,
            last_user = shm_lpid, attachments = shm_nattch
        }
        SemaphoreStatus = semid_ds { operated = sem_otime, changed = sem_ctime, count = sem_nsems }
        SemaphoreOperation = sembuf { index = sem_num, change = sem_op, flags = sem_flg }
        AddressV4 = sockaddr_in { port = sin_port, address = sin_addr }
        AddressV6 = sockaddr_in6 { port = sin6_port, address = sin6_addr, scope = sin6_scope_id }
        NetlinkAddress = sockaddr_nl { port = nl_pid, groups = nl_groups }
        MessageHeader = msghdr {
            name = msg_name, name_length = msg_namelen, buffers = msg_iov, buffer_count = msg_iovlen,
            control = msg_control, control_length = msg_controllen, flags = msg_flags
        }
        CountedMessage = mmsghdr { length = msg_len }
        ControlHeader = cmsghdr { length = cmsg_len, level = cmsg_level, kind = cmsg_type }
        PeerCredentials = ucred { pid = pid, user = uid, group = gid }
        InterfaceRequest = ifreq { value = ifr_ifru }
        InterfaceList = ifconf { length = ifc_len, requests = ifc_ifcu }
        NetlinkHeader = nlmsghdr {
            length = nlmsg_len, kind = nlmsg_type, flags = nlmsg_flags, sequence = nlmsg_seq, port = nlmsg_pid
        }
    }
}
