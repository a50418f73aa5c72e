//! The connections that a reload ends, for all small routes and callers.

use mesh_policy::{Denial, Rules};

/// A connection that a route has admitted.
#[derive(Debug)]
struct Open {
    route: Rules,
    names: Option<Vec<String>>,
    is_connect: bool,
}

impl Open {
    fn review(&self, port: &[&Rules], proxy: &[&Rules]) -> Result<(), Denial> {
        let owned = |all: &[&Rules]| Vec::from_iter(all.iter().map(|&rules| rules.clone()));
        self.route.review(self.names.as_deref(), self.is_connect, &owned(port), &owned(proxy))
    }

    fn could_begin_at(&self, route: &Rules) -> bool {
        route.admit(self.names.as_deref()).is_ok() && (route.allows_connect || !self.is_connect)
    }

    fn has_same_target(&self, route: &Rules) -> bool {
        match (self.route.is_inbound, route.is_inbound) {
            (true, true) => true,
            (false, false) => self.route.service == route.service,
            _ => false,
        }
    }
}

/// Returns all routes to two services, with all rules about the caller `a`.
fn routes() -> Vec<Rules> {
    let mut routes = Vec::new();
    for (service, allows_connect) in [("x", false), ("x", true), ("y", false), ("y", true)] {
        let mut rules = Rules::default();
        rules.service = service.into();
        rules.allows_connect = allows_connect;
        routes.push(rules.clone());
        rules.is_inbound = true;
        routes.push(rules.clone());
        rules.needs_certificate = true;
        for allowed in [None, Some(vec!["a".into()])] {
            for denied in [vec![], vec!["a".into()]] {
                rules.access.allowed.clone_from(&allowed);
                rules.access.denied = denied;
                routes.push(rules.clone());
            }
        }
    }
    routes
}

/// Returns all connections that those routes admit.
fn connections() -> Vec<Open> {
    let callers = [None, Some(vec![]), Some(vec!["a".into()]), Some(vec!["b".into()])];
    let mut connections = Vec::new();
    for route in routes() {
        for names in callers.iter().filter(|names| names.is_some() == route.needs_certificate) {
            for is_connect in [false, true] {
                connections.push(Open { route: route.clone(), names: names.clone(), is_connect });
            }
        }
    }
    connections.retain(|open| open.could_begin_at(&open.route));
    connections
}

#[test]
fn a_connection_outlasts_a_change_of_its_route_exactly_if_it_could_begin_again() {
    for open in connections() {
        for next in routes().iter().filter(|next| open.has_same_target(next)) {
            let in_place = open.review(&[next], &[next]);
            assert_eq!(in_place.is_ok(), open.could_begin_at(next), "{open:?} {next:?}");
            let moved = open.review(&[&open.route], &[next]);
            assert_eq!(moved, in_place, "{open:?} {next:?}");
        }
    }
}

#[test]
fn no_route_at_another_port_ends_a_connection_whose_route_is_unchanged_or_removed() {
    for open in connections() {
        let own = &open.route;
        assert_eq!(open.review(&[own], &[]), Ok(()), "{open:?}");
        for other in &routes() {
            for proxy in [[own, other], [other, own]] {
                assert_eq!(open.review(&[own], &proxy), Ok(()), "{open:?} {other:?}");
            }
            if !open.has_same_target(other) {
                assert_eq!(open.review(&[own], &[other]), Ok(()), "{open:?} {other:?}");
            }
        }
    }
}

#[test]
fn a_route_that_takes_over_a_port_neither_shields_its_connections_nor_gets_strangers() {
    let routes = routes();
    for open in connections() {
        for heir in routes.iter().filter(|heir| !open.has_same_target(heir)) {
            let is_admitted = heir.admit(open.names.as_deref()).is_ok();
            assert_eq!(open.review(&[heir], &[heir]).is_ok(), is_admitted, "{open:?} {heir:?}");
            for moved in routes.iter().filter(|moved| open.has_same_target(moved)) {
                let stays = open.review(&[heir], &[heir, moved]).is_ok();
                let expected = is_admitted && open.could_begin_at(moved);
                assert_eq!(stays, expected, "{open:?} {heir:?} {moved:?}");
            }
        }
    }
}
