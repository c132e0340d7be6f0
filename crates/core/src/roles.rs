//! Peers of different types in one run: [`roles!`](crate::roles!) joins one protocol for each role into an enum.

use std::any::{Any, type_name};
use std::fmt::Debug;

use crate::property::{Peer, World};
use crate::{Context, Protocol};

/// A protocol whose peers can have the role `R`. [`roles!`](crate::roles!) implements it for each variant.
pub trait HasRole<R: Protocol>: Protocol<Config = R::Config> {
    /// Returns the peer's state if it has this role.
    fn as_role(&self) -> Option<&R>;
}

impl<'a, P: Protocol> Peer<'a, P> {
    /// Returns this peer with the state of its role, or `None` if its role is not `R`.
    #[must_use]
    pub fn as_role<R: Protocol>(self) -> Option<Peer<'a, R>>
    where
        P: HasRole<R>,
    {
        let Self { seat, is_up, state, config, time } = self;
        Some(Peer { seat, is_up, state: state.as_role()?, config, time })
    }
}

impl<'a, P: Protocol> World<'a, P> {
    /// Iterates over the peers that are up and have the role `R`, in ascending order.
    pub fn peers_of<R: Protocol + 'a>(&self) -> impl Iterator<Item = Peer<'a, R>>
    where
        P: HasRole<R>,
    {
        self.peers().filter_map(Peer::as_role)
    }
}

/// Declares an enum with one variant for each role, and implements [`Protocol`] and [`HasRole`] for it.
///
/// Each variant holds a different type that implements `Protocol`. All roles have the same `Config` and `Message`, and
/// each has its own `Timer` and `Indication`. The enum has the `Request` type of its first role; a role with another
/// type ignores requests, with a warning. Implement [`Launch`](crate::Launch) for the enum to give each peer its role.
///
/// The guide "Composing protocols" (`docs/reference/composing.md`) has an example.
#[macro_export]
macro_rules! roles {
    ($(#[$meta:meta])* $vis:vis enum $name:ident { $($(#[$role_meta:meta])* $role:ident($type:ty)),+ $(,)? }) => {
        $(#[$meta])*
        $vis enum $name {
            $($(#[$role_meta])* $role($type)),+
        }

        $(impl $crate::roles::HasRole<$type> for $name {
            #[allow(unreachable_patterns)]
            fn as_role(&self) -> Option<&$type> {
                match self {
                    Self::$role(state) => Some(state),
                    _ => None,
                }
            }
        })+

        // A role's `Timer` may be `Never`, which makes some of this code unreachable.
        #[allow(unreachable_code, unreachable_patterns)]
        const _: () = {
            #[derive(Clone)]
            $vis enum TimerOfRole {
                $($role(<$type as $crate::Protocol>::Timer)),+
            }

            impl ::std::fmt::Debug for TimerOfRole {
                fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                    match self {
                        $(Self::$role(timer) => ::std::fmt::Debug::fmt(timer, f)),+
                    }
                }
            }

            impl $crate::Protocol for $name {
                type Config = $crate::roles!(@first Config: $($type),+);
                type Message = $crate::roles!(@first Message: $($type),+);
                type Request = $crate::roles!(@first Request: $($type),+);
                type Timer = TimerOfRole;
                type Indication = ::std::boxed::Box<dyn ::std::fmt::Debug>;

                fn on_start(&mut self, cx: &mut $crate::Context<'_, Self>) {
                    cx.show_role(match self { $(Self::$role(_) => stringify!($role)),+ }, "");
                    $crate::roles!(@call self, cx, $crate::Protocol::on_start, (), $($role)+);
                }

                fn on_message(
                    &mut self,
                    cx: &mut $crate::Context<'_, Self>,
                    from: $crate::PeerId,
                    message: Self::Message,
                ) {
                    $crate::roles!(@call self, cx, $crate::Protocol::on_message, (from, message), $($role)+);
                }

                fn on_timer(&mut self, cx: &mut $crate::Context<'_, Self>, timer: TimerOfRole) {
                    match (self, timer) {
                        $((Self::$role(state), TimerOfRole::$role(timer)) => {
                            $crate::roles!(@one $role, state, cx, $crate::Protocol::on_timer, (timer));
                        })+
                        _ => unreachable!("a peer keeps its role until it restarts, which cancels its timers"),
                    }
                }

                fn on_request(&mut self, cx: &mut $crate::Context<'_, Self>, request: Self::Request) {
                    $crate::roles!(@call self, cx, $crate::roles::offer, (request), $($role)+);
                }

                fn on_link(&mut self, cx: &mut $crate::Context<'_, Self>, peer: $crate::PeerId, link: $crate::Link) {
                    $crate::roles!(@call self, cx, $crate::Protocol::on_link, (peer, link), $($role)+);
                }

                fn on_stop(&mut self, cx: &mut $crate::Context<'_, Self>) {
                    $crate::roles!(@call self, cx, $crate::Protocol::on_stop, (), $($role)+);
                }
            }
        };
    };

    // Names an associated type of the first role.
    (@first $item:ident: $first:ty $(, $other:ty)*) => { <$first as $crate::Protocol>::$item };

    // Calls a handler of whichever role the peer has.
    (@call $peer:ident, $cx:ident, $handler:path, $arguments:tt, $($role:ident)+) => {
        match $peer {
            $(Self::$role(state) => $crate::roles!(@one $role, state, $cx, $handler, $arguments)),+
        }
    };

    // Calls a handler of one role.
    (@one $role:ident, $state:ident, $cx:ident, $handler:path, ($($argument:ident),*)) => {
        $crate::roles::activate($cx, TimerOfRole::$role, $state, |state, cx| $handler(state, cx $(, $argument)*))
    };
}

/// Activates a role as the only layer of its peer. Only `roles!` calls this.
#[doc(hidden)]
pub fn activate<P, R>(
    cx: &mut Context<'_, P>,
    timer: impl Fn(R::Timer) -> P::Timer,
    state: &mut R,
    handler: impl FnOnce(&mut R, &mut Context<'_, R>),
) where
    P: Protocol<Indication = Box<dyn Debug>>,
    R: Protocol<Config = P::Config, Message = P::Message, Indication: 'static>,
{
    for indication in cx.embed_instance(cx.config, "", |message| message, timer, |cx| handler(state, cx)) {
        cx.indicate(Box::new(indication));
    }
}

/// Passes a request to a role if it has the role's `Request` type. Only `roles!` calls this.
#[doc(hidden)]
pub fn offer<R: Protocol<Request: Any>>(state: &mut R, cx: &mut Context<'_, R>, request: impl Any) {
    match (&mut Some(request) as &mut dyn Any).downcast_mut().and_then(Option::take) {
        Some(request) => state.on_request(cx, request),
        None => {
            cx.warn(format_args!("{} ignores requests: its Request type is not the first role's", type_name::<R>()))
        }
    }
}
